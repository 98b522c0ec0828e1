/**
 * JSON text with sorted keys and without spaces. Equal values give equal bytes, so that a second
 * `up` sees no change and hashes can be compared. Undefined fields are left out, as by
 * JSON.stringify.
 */
export function toCanonicalJson(value: unknown): string {
  if (Array.isArray(value)) {
    return `[${value.map((item) => toCanonicalJson(item)).join(",")}]`;
  }
  if (value !== null && typeof value === "object") {
    const members = Object.entries(value)
      .filter(([, field]) => field !== undefined)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, field]) => `${JSON.stringify(key)}:${toCanonicalJson(field)}`);
    return `{${members.join(",")}}`;
  }
  switch (typeof value) {
    case "string":
    case "boolean":
      return JSON.stringify(value);
    case "number":
      if (Number.isFinite(value)) {
        return JSON.stringify(value);
      }
      break;
    case "object":
      return "null";
    case "bigint":
    case "function":
    case "symbol":
    case "undefined":
      break;
  }
  throw new Error(`a value of type ${typeof value} cannot be written as JSON`);
}
