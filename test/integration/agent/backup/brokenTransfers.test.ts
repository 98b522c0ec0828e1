/** Tests what a connection costs that breaks near the end of a large transfer. */

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { UpkeepCloud } from "../../../support/agent/upkeepCloud.ts";
import { loadAgentAtRoot } from "../../../support/agent/agentLibrary.ts";

const content = randomBytes(2 ** 26 + 1);
const sha256 = createHash("sha256").update(content).digest("hex");
const folder = mkdtempSync(join(tmpdir(), "transfers-"));
const cloud = new UpkeepCloud();
await cloud.start();

let [passed, hasBroken] = [0, false];
const proxy = createServer((client) => {
  const server = connect(Number(new URL(cloud.endpoint).port), "127.0.0.1");
  const forward = (from: Socket, to: Socket) => {
    from
      .unref()
      .on("error", () => undefined)
      .on("close", () => to.destroy());
    from.on("data", ({ length }) => {
      passed += length;
      if (hasBroken || passed < 0.9 * content.length) return;
      hasBroken = true;
      to.destroy();
    });
    from.pipe(to);
  };
  forward(client, server);
  forward(server, client);
}).listen(0, "127.0.0.1");
await once(proxy, "listening");

process.env["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = cloud.endpoint;
process.env["AWS_ENDPOINT_URL"] = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
after(async () => {
  proxy.close();
  await cloud.stop();
  rmSync(folder, { recursive: true });
});

const agent = loadAgentAtRoot(folder);
const bucket = new agent.Bucket(agent.createAwsClients("eu-central-1"), "test-bucket");

async function measureShareSentAgain(transfer: () => Promise<unknown>): Promise<number> {
  [passed, hasBroken] = [0, false];
  await transfer();
  assert.ok(hasBroken);
  return passed / content.length - 1;
}

it("an upload sends at most a fifth again, and overwrites nothing", async (context) => {
  const file = join(folder, "up");
  writeFileSync(file, content);
  const share = await measureShareSentAgain(() => bucket.upload("up", file, { sha256 }));
  context.diagnostic(`sent again: ${share}`);
  assert.ok(share <= 0.2);
  assert.ok(cloud.objects.get("up")?.equals(content));
  assert.equal(await bucket.upload("up", file, { sha256 }), "refused");
});

it("a download fetches at most a fifth again", async (context) => {
  const file = join(folder, "down");
  cloud.put("down", content);
  const share = await measureShareSentAgain(() => bucket.download("down", sha256, file));
  context.diagnostic(`fetched again: ${share}`);
  assert.ok(share <= 0.2);
  assert.ok(readFileSync(file).equals(content));
});
