/** Tests that a migration's explanations keep the error that they explain. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { explainEtcdError } from "../../../../scripts/cli/migration/externalEtcd.ts";
import {
  endpointByError,
  type FailoverEtcdClient,
} from "../../../../scripts/cli/migration/failoverClient.ts";
import { httpGetFromEtcd } from "../../../../scripts/cli/migration/http.ts";
import { makeEtcdWritable } from "../../../../scripts/cli/migration/readOnly.ts";
import { findEtcdDatabase } from "../../../../scripts/cli/migration/snapshotFile.ts";

test("a hint about the other etcd is followed by gRPC's own words", () => {
  const endpoint = "https://old.example:2379";
  const reason = "No connection established. Last error: Error: connect ECONNREFUSED 10.0.0.7:3128";
  const error = new Error(`14 UNAVAILABLE: ${reason}`);
  endpointByError.set(error, endpoint);
  assert.equal(
    String(explainEtcdError(error, { endpoints: [endpoint] })),
    `Error: ${endpoint}: nothing listens there: check the address and the port (${reason})`,
  );
});

test("an alarm that cannot be disarmed is not always put down to silence", async () => {
  const etcd = { ask: () => Promise.reject(new Error("etcdserver: permission denied")) };
  await assert.rejects(makeEtcdWritable(etcd as unknown as FailoverEtcdClient), {
    message:
      "the old etcd may still refuse writes (etcdserver: permission denied): run `etcdctl alarm disarm` there",
  });
});

test("a file that cannot be examined is not called missing", async () => {
  const path = `${import.meta.filename}/db`;
  await assert.rejects(findEtcdDatabase(path, "unused"), {
    message: `${path} cannot be read: ENOTDIR: not a directory, stat '${path}'`,
  });
});

test("an etcd that is slow to list its v2 keys is told from one that does not listen", async (t) => {
  const server = createServer(() => undefined);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const endpoints = [`http://127.0.0.1:${server.address().port}`];
  assert.equal(await httpGetFromEtcd({ endpoints }, "/v2/keys/", 50), "timedOut");
  await once(server.close(), "close");
  assert.equal(await httpGetFromEtcd({ endpoints }, "/v2/keys/"), undefined);
});
