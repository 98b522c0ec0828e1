// Traces that nobody reads are skipped, and those of errors stay.
import { output } from "@pulumi/pulumi";
import { skipPromiseTraces, withoutSourceMaps } from "../../../components/engine/stackTraces.ts";

const sdkModule = "@pulumi/pulumi/runtime/debuggable";
const formatter = (): unknown => Reflect.get(Error, "prepareStackTrace");
const jests = formatter();
afterEach(() => Reflect.set(Error, "prepareStackTrace", jests));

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

test("the SDK's promises get no trace, and errors still do, also inside an apply", async () => {
  const readTrace = (): unknown => {
    const promise = Promise.resolve();
    jest
      .requireActual<{ debuggablePromise(p: unknown): void }>(sdkModule)
      .debuggablePromise(promise);
    return Reflect.get(promise, "_debugStackTrace");
  };
  expect(readTrace()).toContain("stackTraces.test.ts");
  skipPromiseTraces();
  expect(readTrace()).toBeUndefined();
  const trace = await new Promise((resolve) => {
    output(1).apply(() => {
      resolve(new Error("the user's").stack);
    });
  });
  expect(trace).toContain("stackTraces.test.ts");
});
