/** The tests' stand-in for AWS, with the metadata that cloud-init reads. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { UpkeepCloud } from "../../../support/agent/upkeepCloud.ts";
import { instance } from "./qemu.ts";

export const cluster = { name: "test", region: "eu-central-1", bucket: "test-bucket" } as const;

export class GuestCloud extends UpkeepCloud {
  override pageOfKeys = 1000;
  /** What the machine was launched with. */
  launch = { userData: "", publicKey: "" };

  /** Takes the metadata service's address, so it refuses any network but an empty namespace. */
  async listen(imageFolder: string): Promise<void> {
    assert.deepEqual(Object.keys(networkInterfaces()), ["lo"], "run this with `make test-kernel`");
    await execa("ip", ["address", "add", "169.254.169.254/32", "dev", "lo"]);
    this.metadata.set("ami-id", "ami-00000001").set("instance-type", instance.type);
    const [key, cert] = ["ssm.key", "ssm.crt"].map((name) => readFileSync(join(imageFolder, name)));
    const options = { key, cert, keepAliveTimeout: 0, requestTimeout: 0 };
    const handle: http.RequestListener = (request, response) => {
      request.socket.unref();
      this.answer(request, response).catch(() => response.destroy());
    };
    await once(http.createServer(options, handle).listen(80, "0.0.0.0").unref(), "listening");
    await once(https.createServer(options, handle).listen(443, "0.0.0.0").unref(), "listening");
  }

  /** The text of all events that the agent has uploaded. */
  readEvents(): string {
    const events = [...this.objects].filter(([key]) => key.startsWith("events/"));
    return events.map(([, body]) => body.toString()).join("\n");
  }

  protected override async answer(
    request: http.IncomingMessage,
    response: http.ServerResponse,
  ): Promise<void> {
    // cloud-init asks for dated versions of the metadata, and our own programs for the latest.
    const path = /^\/\d{4}-\d\d-\d\d\/(.*?)\/?$/.exec(request.url ?? "")?.[1];
    if (path === undefined) return super.answer(request, response);
    const text = this.#readMetadata(decodeURIComponent(path));
    response.writeHead(text === "" ? 404 : 200).end(text);
  }

  /** Returns a value or a folder's listing; empty if there is neither. */
  #readMetadata(path: string): string {
    const link = `meta-data/network/interfaces/macs/${instance.mac}`;
    const values: Record<string, string> = {
      "user-data": this.launch.userData,
      "dynamic/instance-identity/document": JSON.stringify({
        instanceId: instance.id,
        region: cluster.region,
      }),
      "meta-data/instance-id": instance.id,
      "meta-data/local-hostname": "guest",
      "meta-data/public-keys/0/openssh-key": this.launch.publicKey,
      [`${link}/device-number`]: "0",
      [`${link}/local-ipv4s`]: instance.address,
      // Without a VPC, cloud-init assumes EC2-Classic, and reads the metadata at every boot.
      [`${link}/vpc-id`]: "vpc-00000001",
    };
    if (path === "meta-data/public-keys") return "0=test";
    const names = Object.keys(values)
      .filter((key) => key.startsWith(`${path}/`))
      .map((key) => key.slice(path.length + 1).replace(/\/.*/, "/"));
    return values[path] ?? [...new Set(names)].join("\n");
  }
}
