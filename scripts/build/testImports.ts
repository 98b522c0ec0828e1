/**
 * Loads the given modules without running them, and reports each import of a file or a name that
 * does not exist.
 */

import { pathToFileURL } from "node:url";
import { errorMessage } from "../../lab/host/errorMessage.ts";

const toModuleUrl = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;

/** Node links a whole graph of modules before it runs the first one, and that one stops the rest. */
async function linkModule(file: string): Promise<void> {
  const urls = [toModuleUrl(`throw ${JSON.stringify(file)}`), pathToFileURL(file).href];
  try {
    await import(toModuleUrl(urls.map((url) => `import ${JSON.stringify(url)};`).join("")));
  } catch (thrown) {
    if (thrown === file) return;
    console.error(`${file}: ${errorMessage(thrown)}`);
    process.exitCode = 1;
  }
}

for (const file of process.argv.slice(2)) await linkModule(file);
