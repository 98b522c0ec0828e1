/**
 * Adds to the fake S3 the other services that upkeep calls: the metadata service, CloudWatch, the
 * parameter store and EC2's dry runs. Signatures and policies are tested elsewhere.
 */

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { FakeS3 } from "./fakeS3.ts";

/** One datum as it arrived. */
export interface Datum {
  readonly MetricName: string;
  readonly Value: number;
  readonly Dimensions: readonly { Name: string; Value: string }[];
}

/** The stand-in. */
export class UpkeepCloud extends FakeS3 {
  /** What was sent to CloudWatch, one entry per call. */
  readonly calls: { readonly Namespace: string; readonly MetricData: readonly Datum[] }[] = [];
  /**
   * What the metadata service has beside the machine's identity, by path below
   * `/latest/meta-data/`.
   */
  readonly metadata = new Map([["instance-life-cycle", "on-demand"]]);
  /** The values in the parameter store, by name. */
  readonly parameters = new Map<string, string>();
  /** Keys per page of a listing: few, so that paging is always tested. */
  override pageOfKeys = 2;
  /**
   * Keeps only the keys of the journal, and checks nothing: S3's own work must not count in a
   * measurement of the machine.
   */
  dropsJournal = false;

  /** Keys of all backups, in the bucket's order. */
  backups(): string[] {
    return [...this.objects.keys()].filter((key) => key.startsWith("backups/")).sort();
  }

  protected override async answer(
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const { pathname } = new URL(request.url ?? "/", "http://localhost");
    const key = decodeURIComponent(pathname.split("/").slice(2).join("/"));
    if (pathname.startsWith("/latest/")) {
      this.#metadata(pathname, response);
    } else if (pathname === "/") {
      this.#answerAction(String(request.headers["x-amz-target"]), await text(request), response);
    } else if (this.dropsJournal && request.method === "PUT" && key.startsWith("journal/")) {
      await once(request.resume(), "end");
      this.put(key, "");
      response.writeHead(200, { etag: '"new"' }).end();
    } else {
      await super.answer(request, response);
    }
  }

  #answerAction(target: string, body: string, response: ServerResponse): void {
    if (target.endsWith(".PutMetricData")) {
      this.calls.push(JSON.parse(body) as (typeof this.calls)[number]);
      response.writeHead(200, { "content-type": "application/x-amz-json-1.0" }).end("{}");
    } else if (target === "AmazonSSM.GetParameter") {
      const { Name } = JSON.parse(body) as { Name: string };
      response.end(JSON.stringify({ Parameter: { Value: this.parameters.get(Name) } }));
    } else if (body.includes("DryRun=true")) {
      response
        .writeHead(412)
        .end("<Response><Errors><Error><Code>DryRunOperation</Code></Error></Errors></Response>");
    } else {
      // EC2 describes no resources.
      response.end("<Response></Response>");
    }
  }

  #metadata(path: string, response: ServerResponse): void {
    const answers: Record<string, string> = {
      "/latest/api/token": "token",
      "/latest/meta-data/iam/security-credentials/": "role",
      "/latest/meta-data/instance-id": "i-00000001",
      "/latest/meta-data/iam/security-credentials/role": JSON.stringify({
        AccessKeyId: "ASIATEST",
        SecretAccessKey: "secret",
        Token: "token",
        Expiration: new Date(Date.now() + 3_600_000).toISOString(),
      }),
    };
    const answer = answers[path] ?? this.metadata.get(path.replace("/latest/meta-data/", ""));
    response.writeHead(answer === undefined ? 404 : 200).end(answer);
  }
}
