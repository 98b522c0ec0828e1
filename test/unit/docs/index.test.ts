/** Tests that a reader finds every page of the manual, and that runbooks need no other page. */

import { listLinkedFiles } from "../../support/markdown.ts";
import { filesMatching, root } from "./files.ts";

const index = "docs/README.md";

test("the index lists every page of the manual", () => {
  const pages = filesMatching("docs/*.md");
  expect(pages).toContain("docs/runbooks/restore.md");
  const listed = [index, ...listLinkedFiles(root, index)];
  expect(pages.filter((page) => !listed.includes(page))).toEqual([]);
});

test("both READMEs link to the index", () => {
  expect(listLinkedFiles(root, "README.md")).toContain(index);
  expect(listLinkedFiles(root, "components/README.md")).toContain(`components/dist/cli/${index}`);
});

// `etcd-cluster runbook` prints no address for a link that leaves the manual.
test.each(filesMatching("docs/operations.md", "docs/runbooks/*.md"))(
  "%s links to no file outside the manual",
  (path) => {
    expect(listLinkedFiles(root, path).filter((file) => !file.startsWith("docs/"))).toEqual([]);
  },
);
