/** Finds a marked text in a log, however it was encoded on its way there. */

/** The characters of Base64 that depend only on the text, for each of its three alignments. */
function listBase64Forms(text: string): string[] {
  return [0, 1, 2].flatMap((offset) =>
    (["base64", "base64url"] as const).map((encoding) =>
      Buffer.from("\0".repeat(offset) + text)
        .toString(encoding)
        .slice(
          Math.ceil((4 * offset) / 3),
          Math.floor((4 * (offset + Buffer.byteLength(text))) / 3),
        ),
    ),
  );
}

/** The forms of `mark` that a log has: plain, hex, URL, Base64, and Base64 of any of those. */
export function findEncodedForms(log: string, mark: string): string[] {
  const hex = Buffer.from(mark).toString("hex");
  const escaped = ["\\x$&", "%$&"].map((form) => hex.replace(/../g, form));
  const once = [mark, encodeURIComponent(mark), hex, hex.toUpperCase(), ...escaped];
  once.push(hex.toUpperCase().replace(/../g, "%$&"), ...listBase64Forms(mark));
  // sudo splits a long command over several entries.
  const joined = log.replace(/\n[^\n]*\(command continued\) /g, "");
  const forms = new Set([...once, ...once.flatMap(listBase64Forms)]);
  return [...forms].filter((form) => log.includes(form) || joined.includes(form));
}
