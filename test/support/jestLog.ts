/** Hands the product's log lines to Jest, so that `npm test` shows them only if their file fails. */

import { Writable } from "node:stream";

let log = "";
const stderr = new Writable({
  write(chunk: Buffer, _encoding, done) {
    log += chunk.toString();
    done();
  },
});
// Each test file has its own copy of `process`, so Jest itself keeps the real stream.
Object.defineProperty(process, "stderr", { value: stderr });

afterAll(() => {
  if (log !== "") console.log(log);
});
