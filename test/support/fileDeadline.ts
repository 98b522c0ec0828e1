/**
 * Loaded with `--import`, this fails a test file that does not end, so that the run goes on to the
 * other files and stages. Node's own timeouts cover single tests, but no leaked socket or process.
 */

import { scaleDeadline } from "./deadline.ts";

/** The longest file of `make test` takes about four minutes on an idle host. */
const deadlineMs = scaleDeadline(5 * 60_000);

if (process.env["NODE_TEST_CONTEXT"] !== undefined) {
  setTimeout(() => {
    const open = [...new Set(process.getActiveResourcesInfo())].sort().join(", ");
    console.error(`This file has not ended in ${deadlineMs / 60_000} minutes. Still open: ${open}`);
    process.exit(1);
  }, deadlineMs).unref();
}
