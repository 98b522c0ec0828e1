/** Tests the time limits of AWS calls. */

import dns from "node:dns";
import type { S3Client } from "@aws-sdk/client-s3";

import { createAwsClients } from "../../../../../scripts/agent/adapters/aws/clients.ts";

interface Handler {
  handle(request: object): Promise<unknown>;
  httpHandlerConfigs(): { readonly requestTimeout?: number };
}

/** Milliseconds that a client waits for an answer; its handler says so once it has been used. */
async function timeoutOf(client: S3Client): Promise<number | undefined> {
  const handler = client.config.requestHandler as unknown as Handler;
  const nowhere = { protocol: "http:", hostname: "127.0.0.1", port: 1, headers: {}, path: "/" };
  await expect(handler.handle(nowhere)).rejects.toThrow("ECONNREFUSED");
  return handler.httpHandlerConfigs().requestTimeout;
}

it("S3 may take minutes to complete an upload, and seconds for anything else", async () => {
  const clients = createAwsClients("eu-central-1");
  expect(await timeoutOf(await clients.s3())).toBe(8000);
  expect(await timeoutOf(await clients.uploads())).toBe(600_000);
});

it("a silent DNS is named", async () => {
  jest.spyOn(dns, "lookup").mockImplementation(() => undefined);
  const { config } = await createAwsClients("eu-central-1").s3();
  const request = { protocol: "https:", hostname: "localhost", port: 1, headers: {}, path: "/" };
  await expect((config.requestHandler as unknown as Handler).handle(request)).rejects.toThrow(
    "DNS does not resolve localhost (ETIMEDOUT)",
  );
});
