/**
 * Makes the program a third faster; ts-node loads it, see tsconfig.json.
 *
 * Pulumi's SDK takes a stack trace for every promise, some 17,000 in one run, to name those that never end. Here it names them without one.
 */

import * as debuggable from "@pulumi/pulumi/runtime/debuggable";

const sdk = debuggable as unknown as {
  debuggablePromise: <Value>(promise: Promise<Value>, context: string) => Promise<Value>;
};
const { debuggablePromise } = sdk;

sdk.debuggablePromise = (promise, context) => {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return debuggablePromise(promise, context);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
};
