// Source maps are off while the cluster is assembled, and on again afterwards.
import { withoutSourceMaps } from "../../../components/engine/stackTraces.ts";

const formatter = (): unknown => Reflect.get(Error, "prepareStackTrace");
const jests = formatter();
afterAll(() => Reflect.set(Error, "prepareStackTrace", jests));

test("the program's formatter of stack traces is off during the work, and back after it, even after an error", () => {
  const own = () => "mapped";
  Reflect.set(Error, "prepareStackTrace", own);
  expect(withoutSourceMaps(() => [formatter()])).toStrictEqual([undefined]);
  expect(formatter()).toBe(own);
  expect(() =>
    withoutSourceMaps(() => {
      throw new Error("refused");
    }),
  ).toThrow("refused");
  expect(formatter()).toBe(own);
});
