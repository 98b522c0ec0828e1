/**
 * Tests the table of client errors in docs/runbooks/client-errors.md: a real etcd gives the error,
 * and the named setting fixes it.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import { execa } from "execa";
import { buildEtcdEnvironment } from "../../../components/plan/machine/etcdEnvironment.ts";
import { defaultLabEtcdVersion } from "../../../lab/toolchain/artifacts.ts";
import { repositoryRoot } from "../../../lab/toolchain/engine.ts";
import { createTestCa } from "../../support/agent/testCertificates.ts";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { EtcdProcesses, type Member } from "../../support/etcd/etcdProcesses.ts";
import { ensureDefaultEtcd } from "../../support/etcd/etcdPrograms.ts";
import { prepareTlsListener } from "../../support/etcd/tlsFlags.ts";
import { eventually } from "../../support/poll.ts";

const programs = await ensureDefaultEtcd();
const page = readFileSync(join(repositoryRoot, "docs", "runbooks", "client-errors.md"), "utf8");
const authority = await createTestCa("clients");
const address = allocateAddress();
const listener = {
  address,
  ca: authority.certificate,
  server: await authority.sign("m1", [address]),
};
const operations = Array.from({ length: 200 }, (_, n) => `put k${n} v`).join("\n");

interface Case {
  readonly text: string;
  readonly setting: string;
  /** What etcd answers. */
  readonly ask: (endpoint: string) => Promise<string>;
}

const etcdctl = async (endpoint: string, args: string[], input: string): Promise<string> => {
  const flags = [`--endpoints=${endpoint}`, `--command-timeout=${scaleDeadline(5)}s`];
  const { all } = await execa(join(programs, "etcdctl"), [...flags, ...args], {
    input,
    all: true,
    reject: false,
  });
  return all;
};

const cases: readonly Case[] = [
  {
    text: "404 page not found",
    setting: "grpcGateway",
    ask: async (endpoint) => {
      const body = JSON.stringify({ key: "YQ==" });
      return (await fetch(`${endpoint}/v3/kv/range`, { method: "POST", body })).text();
    },
  },
  {
    text: "etcdserver: request is too large",
    setting: "maxRequestMiB",
    ask: async (endpoint) => etcdctl(endpoint, ["put", "large"], "x".repeat(1_700_000)),
  },
  {
    text: "etcdserver: too many operations in txn request",
    setting: "maxTxnOps",
    ask: async (endpoint) => etcdctl(endpoint, ["txn"], `\n${operations}\n\n\n`),
  },
];

/** What no setting changes: the page says what it means. */
const explained: readonly Pick<Case, "text" | "ask">[] = [
  {
    text: "required revision has been compacted",
    ask: async (endpoint) => {
      for (const value of ["1", "2", "3"]) await etcdctl(endpoint, ["put", "old", value], "");
      await etcdctl(endpoint, ["compact", "4"], "");
      return etcdctl(endpoint, ["watch", "old", "--rev", "2"], "");
    },
  },
  {
    text: "requested lease not found",
    ask: async (endpoint) => etcdctl(endpoint, ["put", "k", "v", "--lease", "1234"], ""),
  },
  {
    text: "context deadline exceeded",
    ask: async (endpoint) =>
      etcdctl(endpoint.replace("2379", "9"), ["get", "k", "--command-timeout=1s"], ""),
  },
  {
    text: "certificate required",
    ask: async () => {
      const asking = request(`https://${listener.address}:2379`, {
        rejectUnauthorized: false,
      });
      const output = once(asking, "response").then(
        () => "answered",
        (error: unknown) => String(error),
      );
      asking.end();
      return output;
    },
  },
  {
    text: "x509: certificate signed by unknown authority",
    ask: async () =>
      etcdctl(
        `https://${listener.address}:2379`,
        ["get", "k", `--command-timeout=${scaleDeadline(0.5)}s`],
        "",
      ),
  },
  {
    text: "Name resolution failed for target dns:https://",
    ask: async (endpoint) => {
      const client = new Client(endpoint.replace("http", "https"), credentials.createInsecure());
      const bytes = (value: Buffer): Buffer => value;
      const nothing = Buffer.alloc(0);
      const error = await new Promise<ServiceError | null>((resolve) => {
        client.makeUnaryRequest("/etcdserverpb.KV/Range", bytes, bytes, nothing, resolve);
      });
      client.close();
      return error?.details ?? "";
    },
  },
  {
    text: "too_many_pings",
    ask: async (endpoint) => {
      // The session ends with an error after it.
      const session = connect(endpoint).on("error", () => undefined);
      const pinging = setInterval(() => session.ping(() => undefined), 100);
      try {
        const [, , output] = (await once(session, "goaway")) as [number, number, Buffer];
        return output.toString();
      } finally {
        clearInterval(pinging);
        session.destroy();
      }
    },
  },
];

for (const changed of [false, true]) {
  void describe(changed ? "with the settings" : "without them", () => {
    const folder = mkdtempSync(join(tmpdir(), "etcd-messages-"));
    const etcd = new EtcdProcesses(folder, programs);
    const member = etcd.member("m1");
    const endpoint = member.clientUrl;
    const rendered = buildEtcdEnvironment({
      version: defaultLabEtcdVersion,
      member: "m1",
      address: member.address,
      backendQuotaGiB: 2,
      ...(changed
        ? { grpcGateway: true, maxRequestMiB: 2, maxTxnOps: 200 }
        : { grpcGateway: false }),
    });
    const asked = Object.entries(rendered).filter(([name]) => /GATEWAY|_MAX_/.test(name));
    before(async () => {
      const flags = prepareTlsListener(member, listener);
      etcd.start(member, [member], "new", flags, Object.fromEntries(asked));
      await eventually(() => etcd.etcdctl(member, "endpoint", "health"), 60);
    });
    after(async () => {
      await etcd.end();
      rmSync(folder, { recursive: true });
    });

    for (const { text, setting, ask } of cases) {
      test(setting, async () => {
        const answer = await ask(endpoint);
        assert.equal(answer.includes(text), !changed, answer.slice(0, 300));
        if (changed) assert.match(answer, /^(OK|SUCCESS|\{"header")/);
        const row = page.split("\n").find((line) => line.startsWith("|") && line.includes(text));
        assert.match(row ?? "", new RegExp(`\`${setting}\``));
      });
    }
    if (changed) {
      test("version 2 of the API is gone, whatever the setting", async () => {
        const answer = await fetch(`${endpoint}/v2/keys`);
        assert.equal(await answer.text(), "404 page not found\n");
        assert.match(page, /`404 page not found` .*`\/v2\/…`.*`etcd3:`/);
      });
    }
    for (const { text, ask } of changed ? [] : explained) {
      test(text, async () => {
        const answer = await ask(endpoint);
        assert.ok(answer.includes(text), answer.slice(0, 300));
        const rows = page.split("\n").filter((line) => line.startsWith("|"));
        assert.ok(rows.some((line) => line.includes(text)));
      });
    }
  });
}

test("without a quorum", async () => {
  const etcd = new EtcdProcesses(mkdtempSync(join(tmpdir(), "etcd-messages-")), programs);
  try {
    const [left, lost] = (await etcd.form(["m1", "m2"])) as [Member, Member];
    await etcd.stop(lost, "SIGKILL");
    const text = "etcdserver: request timed out";
    await assert.rejects(etcd.put(left, "k", "v"), new RegExp(text));
    assert.ok(page.includes(`\`${text}\``));
  } finally {
    await etcd.end();
    rmSync(etcd.folder, { recursive: true });
  }
});
