/** Tests that the agent passes on what AWS and etcd have said, also where it goes on regardless. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import timers from "node:timers/promises";

import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import type { Machine } from "../../../scripts/agent/adapters/machine/desiredState.ts";
import {
  enableEventSpool,
  recordEvent,
} from "../../../scripts/agent/adapters/machine/eventSpool.ts";
import { uploadSpooledEvents } from "../../../scripts/agent/adapters/machine/eventUpload.ts";
import { paths } from "../../../scripts/agent/adapters/os/paths.ts";
import { isBackupCopied } from "../../../scripts/agent/backup/store.ts";
import { requireTerminatePermission } from "../../../scripts/agent/rollout/replaceMachine.ts";
import { readClientCertificateExpiry } from "../../../scripts/agent/upkeep/clientCertificates.ts";
import { waitWhileMemberAnswers } from "../../../scripts/agent/upkeep/defragment.ts";
import { fakeKeyArn, FakeS3 } from "../../support/agent/fakeS3.ts";

jest.mock("etcd3", () => ({}));
jest.mock("../../../scripts/agent/adapters/aws/imds.ts", () => ({
  readInstanceId: () => "i-0000000a",
}));
jest.mock("../../../scripts/agent/adapters/etcd/metrics.ts", () => ({
  readBackendQuota: () => Promise.reject(new Error("certificate has expired")),
}));

const s3 = new FakeS3();
const folder = mkdtempSync(join(tmpdir(), "etcd-errors-"));
let logged: unknown[];
beforeAll(() => s3.start());
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await s3.stop();
});
beforeEach(() => {
  logged = [];
  jest.spyOn(process.stderr, "write").mockImplementation((line) => logged.push(line) > 0);
});
afterEach(() => {
  jest.restoreAllMocks();
});

it.each([
  [
    "UnauthorizedOperation",
    "You are not authorized to perform this operation.",
    "this machine's role does not let it terminate itself",
    true,
  ],
  [
    "RequestLimitExceeded",
    "Request limit exceeded.",
    "cannot check that this machine may terminate itself",
    false,
  ],
])("a dry run that ends in %s says so", async (name, message, explanation, isFinal) => {
  const send = (): Promise<never> => Promise.reject(Object.assign(new Error(message), { name }));
  const machine = { clients: { ec2: () => ({ send }) } } as unknown as Machine;
  const error = await requireTerminatePermission(machine).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ message: `${explanation}: ${message}` });
  expect(error instanceof NonRetryableError).toBe(isFinal);
});

it("events that cannot be uploaded are logged once, and uploaded later", async () => {
  Object.assign(paths, { events: join(folder, "events"), eventsPaid: join(folder, "paid") });
  const machine = { bucket: s3.bucket, member: "m1" } as Machine;
  enableEventSpool();
  recordEvent("machine", "started");
  s3.keyState = "Disabled";
  await uploadSpooledEvents(machine);
  await uploadSpooledEvents(machine);
  s3.keyState = "Enabled";
  await uploadSpooledEvents(machine);
  expect(logged).toEqual([`cannot upload events yet: ${fakeKeyArn} is disabled.\n`]);
  expect(s3.puts).toHaveLength(1);
});

it("a backup that cannot be asked about counts as not copied, with the reason", async () => {
  s3.denied.add("backups/m1/newest.db");
  expect(await isBackupCopied(s3.bucket, "backups/m1/newest.db", [])).toBe(false);
  expect(logged).toEqual([
    "cannot tell whether a backup is copied: s3://bucket/backups/m1/newest.db: S3 answered a HEAD request with status 403\n",
  ]);
});

it("clients' certificates that cannot be listed are not passed over in silence", async () => {
  const keys = (): Promise<never> => Promise.reject(new Error("Please reduce your request rate."));
  expect(await readClientCertificateExpiry({ keys }, 0)).toBeUndefined();
  expect(logged).toEqual([
    "cannot list when the clients' certificates expire: Please reduce your request rate.\n",
  ]);
});

it("a member that stops answering during a long call is reported with the last failure", async () => {
  jest.spyOn(timers, "setTimeout").mockResolvedValue(undefined);
  const member = { name: "m2", address: "127.0.0.1" };
  const call = new Promise(() => undefined);
  await expect(waitWhileMemberAnswers(member, {} as never, call)).rejects.toMatchObject({
    message: "m2 has stopped answering: certificate has expired",
  });
});
