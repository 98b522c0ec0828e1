// Says which pages the package has and where, and adapts their links to those places.
import { posix } from "node:path";

/**
 * Returns a file's path in the package, or undefined for source code and contributors' pages.
 * @param {string} file the path from the checkout's root
 * @returns {string | undefined}
 */
export function locateInPackage(file) {
  if (file.startsWith("docs/")) return `dist/cli/${file}`;
  if (/^(examples\/([^/]+\/)?README|SECURITY)\.md$/.test(file)) return `dist/${file}`;
  // The package's README stands in for the repository's, and has the sections that pages link to.
  return /^(?:components\/)?(README\.md|CHANGELOG\.md)$/.exec(file)?.[1];
}

/**
 * Redirects links to the package's own pages, and turns links to files that it lacks into text.
 * @param {string} page the page's path from the checkout's root
 * @param {string} text
 * @returns {string}
 */
export function relinkForPackage(page, text) {
  const packedFolder = posix.dirname(`/${locateInPackage(page)}`);
  return text.replaceAll(
    /\[([^[\]]+)\]\(([^\s):#]+)(#[^)]*)?\)/g,
    (link, words, file, anchor = "") => {
      const target = posix.join(posix.dirname(page), file);
      if (page.startsWith("docs/") && target.startsWith("docs/")) return link;
      const packed = locateInPackage(target);
      if (packed !== undefined)
        return `[${words}](${posix.relative(packedFolder, `/${packed}`)}${anchor})`;
      return `${words} (${target.startsWith(words) ? "" : `\`${target}\` `}in the repository)`;
    },
  );
}
