/** An application that keeps writing while a test changes the cluster. */

import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SSM } from "@aws-sdk/client-ssm";
import { ensureDefaultEtcd } from "../../../support/etcd/etcdPrograms.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { runFrom, type Connection } from "./shop.ts";

/** Plain etcdctl with the connection that the application's parameter holds now. */
export async function readEtcdctlCommand(stack: ExampleStack): Promise<string[]> {
  const { Parameter } = await new SSM({}).getParameter({ Name: "/app/etcd", WithDecryption: true });
  const { endpoints, ...pems } = JSON.parse(Parameter?.Value ?? "") as Connection;
  const folder = mkdtempSync(join(stack.folder, "connection-"));
  const files = { cacert: pems.caCertificate, cert: pems.certificate, key: pems.key };
  const flags = Object.entries(files).map(([flag, text]) => {
    writeFileSync(join(folder, flag), text);
    return `--${flag}=${join(folder, flag)}`;
  });
  return [
    join(await ensureDefaultEtcd(), "etcdctl"),
    `--endpoints=${endpoints.join(",")}`,
    ...flags,
  ];
}

/** Writes a key a second from the application's machine, and tries each up to three times. */
export async function startWriter(stack: ExampleStack, machine: number) {
  let etcdctl = await readEtcdctlCommand(stack);
  const [acknowledged, failed]: [string[], string[]] = [[], []];
  const stopping = new AbortController();
  let retries = 0;
  const writing = (async () => {
    for (let n = 0; !stopping.signal.aborted; n += 1) {
      const put = async () => runFrom(machine, [...etcdctl, "put", `/app/n/${n}`, "x"]);
      let outcome = await put();
      for (let again = 0; again < 2 && outcome.code !== 0; again += 1, retries += 1)
        outcome = await put();
      if (outcome.code === 0) acknowledged.push(`/app/n/${n}`);
      else failed.push(outcome.stderr);
      await sleep(1000);
    }
  })();
  return {
    takeCredentials: async () => (etcdctl = await readEtcdctlCommand(stack)),
    stop: async () => {
      stopping.abort();
      await writing;
      return { acknowledged, failed, retries, etcdctl };
    },
  };
}
