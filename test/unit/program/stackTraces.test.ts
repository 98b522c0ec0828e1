/** Tests that errors keep their stack traces when promises have none. */

/** What the SDK keeps to itself. */
interface Debuggable {
  debuggablePromise: <Value>(promise: Promise<Value>, context: string) => Promise<Value>;
}

/** The stack trace that the SDK keeps of a promise. */
async function traceOf({ debuggablePromise }: Debuggable): Promise<string> {
  const promise: Promise<string> & { _debugStackTrace?: string } = Promise.resolve("done");
  expect(await debuggablePromise(promise, "a test")).toBe("done");
  return promise._debugStackTrace ?? "none";
}

test("the program's promises have no stack traces, and its errors have", async () => {
  const sdk = jest.requireActual<Debuggable>("@pulumi/pulumi/runtime/debuggable.js");
  expect(await traceOf(sdk)).toMatch(/\n +at debuggablePromise /);
  jest.requireActual("../../../scripts/program/stackTraces.ts");
  expect(await traceOf(sdk)).toMatch(/^Error(: )?$/);
  expect(new Error("no such zone").stack).toMatch(/^Error: no such zone\n +at /);
});
