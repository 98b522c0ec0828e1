/** Tests canonical JSON. */

import fc from "fast-check";

import { toCanonicalJson } from "../../../components/contract/util/canonicalJson.ts";

describe("canonical JSON", () => {
  test("the order of building does not matter, and JSON reads it back", () => {
    fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        const text = toCanonicalJson(value);
        expect(JSON.parse(text)).toEqual(JSON.parse(JSON.stringify(value)));
        const shuffled = (each: unknown): unknown =>
          Array.isArray(each)
            ? each.map(shuffled)
            : typeof each === "object" && each !== null
              ? Object.fromEntries(
                  Object.entries(each)
                    .reverse()
                    .map(([key, item]) => [key, shuffled(item)]),
                )
              : each;
        expect(toCanonicalJson(shuffled(value))).toBe(text);
      }),
    );
  });

  test.each([NaN, Infinity, undefined, () => 1, 1n, Symbol("x")])("%p is refused", (value) => {
    expect(() => toCanonicalJson({ value: [value] })).toThrow(/cannot be written as JSON/);
  });
});
