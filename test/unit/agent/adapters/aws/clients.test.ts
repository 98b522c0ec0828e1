/** Tests the time limits of AWS calls. */

import dns from "node:dns";
import {
  CompleteMultipartUploadCommand,
  UploadPartCommand,
  type S3Client,
} from "@aws-sdk/client-s3";

import { createAwsClients } from "../../../../../scripts/agent/adapters/aws/clients.ts";

jest.mock("../../../../../scripts/agent/adapters/aws/imds.ts", () => ({
  fetchInstanceCredentials: () => Promise.resolve({ accessKeyId: "id", secretAccessKey: "key" }),
}));

interface Handler {
  handle(request: object): Promise<unknown>;
  httpHandlerConfigs(): { readonly requestTimeout?: number; readonly socketTimeout?: number };
}

/** The limits of the handler that gets a request; it tells them once it has been used. */
async function timeoutsOf(client: S3Client, send: () => Promise<unknown>) {
  const handle = jest.spyOn(
    Object.getPrototypeOf(client.config.requestHandler) as Handler,
    "handle",
  );
  handle.mockRejectedValue(new Error("not sent"));
  await expect(send()).rejects.toThrow("not sent");
  const handler = handle.mock.contexts[0] as Handler;
  handle.mockRestore();
  const nowhere = { protocol: "http:", hostname: "127.0.0.1", port: 1, headers: {}, path: "/" };
  await expect(handler.handle(nowhere)).rejects.toThrow("ECONNREFUSED");
  const { requestTimeout, socketTimeout } = handler.httpHandlerConfigs();
  return [requestTimeout, socketTimeout];
}

it("S3 may be silent for minutes to complete an upload, and for seconds otherwise", async () => {
  const clients = createAwsClients("eu-central-1");
  const [s3, uploads] = [await clients.s3(), await clients.uploads()];
  const upload = { Bucket: "bucket", Key: "key", UploadId: "1" };
  const part = () => new UploadPartCommand({ ...upload, PartNumber: 1 });
  const completion = new CompleteMultipartUploadCommand(upload);
  expect(await timeoutsOf(s3, () => s3.send(part()))).toEqual([8000, 20_000]);
  expect(await timeoutsOf(uploads, () => uploads.send(part()))).toEqual([120_000, 20_000]);
  expect(await timeoutsOf(uploads, () => uploads.send(completion))).toEqual([600_000, 120_000]);
});

it("a silent DNS is named", async () => {
  jest.spyOn(dns, "lookup").mockImplementation(() => undefined);
  const { config } = await createAwsClients("eu-central-1").s3();
  const request = { protocol: "https:", hostname: "localhost", port: 1, headers: {}, path: "/" };
  await expect((config.requestHandler as unknown as Handler).handle(request)).rejects.toThrow(
    "DNS does not resolve localhost (ETIMEDOUT)",
  );
});
