/** Reads what Pulumi prints for people. Pure. */

/** Resources that a run has changed, each once, by type and name. */
export function changedBy(output: string): string[] {
  const lines = output.matchAll(
    /^ *(?:[~+-]|\+\+|\+-|--) +(aws|tls|command):(\S+) (\S+) (updated|created|deleted|replaced)\b/gm,
  );
  return [...new Set([...lines].map(([, space, type, name]) => `${space}:${type} ${name}`))];
}

/** The lines of a failed command that have the reason: its last ones, without the summary. */
export function reasonIn(output: string, lines = 30): string {
  const telling = output
    .split("\n")
    .filter(
      (line) =>
        line.trim() !== "" &&
        !/^ [+~-]+ +\S+ \S+ (creating|created|updating|updated|deleting|deleted) /.test(line),
    );
  return telling.slice(-lines).join("\n");
}
