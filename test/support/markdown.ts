/**
 * Parses pages for tests. Regular expressions are enough, because prettier has normalised the
 * Markdown.
 */

import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A fenced block. */
export interface Block {
  readonly language: string;
  readonly text: string;
  /** The HTML comment just above it, if there is one. */
  readonly comment: string | undefined;
}

/** One page. */
export interface Page {
  /** Path from the checkout's root. */
  readonly path: string;
  /** Ids of its headings, as GitHub makes them, and of its `<a id>` tags. */
  readonly anchors: readonly string[];
  /** Targets of its links. */
  readonly links: readonly string[];
  /** Its fenced blocks. */
  readonly blocks: readonly Block[];
  /** Its inline code spans. */
  readonly spans: readonly string[];
}

const fence = /^(?: *<!-- ([^\n]*) -->\n\n)? *```([a-z]*)\n(.*?)^ *```$/gms;

/** Reads a page. */
export function readPage(root: string, path: string): Page {
  const text = readFileSync(join(root, path), "utf8");
  const blocks = [...text.matchAll(fence)].map(([, comment, language = "", block = ""]) => ({
    comment,
    language,
    text: block,
  }));
  const prose = text.replace(fence, "");
  const spans = [...prose.matchAll(/(?<!`)`([^`\n]+)`(?!`)/g)].map(([, span = ""]) => span);
  const outside = prose.replace(/`[^`\n]*`/g, "");
  const headings = [...prose.matchAll(/^#{1,6} (.*)$/gm)].map(([, title = ""]) => slug(title));
  return {
    path,
    // GitHub numbers headings that repeat.
    anchors: headings
      .map((each, at) => {
        const before = headings.slice(0, at).filter((other) => other === each).length;
        return before === 0 ? each : `${each}-${before}`;
      })
      .concat([...outside.matchAll(/<a id="([^"]+)">/g)].map(([, id = ""]) => id)),
    links: [...outside.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = ""]) => target),
    blocks,
    spans,
  };
}

/** Lists the files that a page links to, once for each link, by their paths from `root`. */
export function listLinkedFiles(root: string, page: string): string[] {
  return readPage(root, page)
    .links.filter((link) => !/^(https?:|mailto:|#)/.test(link))
    .map((link) => join(dirname(page), link.replace(/#.*/, "")));
}

/** The id that GitHub gives a heading. */
export function slug(title: string): string {
  return title
    .replace(/\[([^\]]*)\]\([^)]*\)/g, "$1")
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\p{M} _-]/gu, "")
    .replaceAll(" ", "-");
}
