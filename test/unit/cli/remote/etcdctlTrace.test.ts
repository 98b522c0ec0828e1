/** Tests which commands of etcdctl are traced, and how their output is rewritten. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseEtcdctlArguments } from "../../../../scripts/cli/remote/etcdctlArguments.ts";
import {
  createTraceRewriter,
  planWriteTrace,
} from "../../../../scripts/cli/remote/etcdctlTrace.ts";

const parse = (line: string) => parseEtcdctlArguments(line.split(" "));

test("the verb has only etcdctl's own words", () => {
  const lines = [
    "-w json p k",
    "le rev 1",
    "user secret",
    "put list",
    "secret put",
    "de k",
    "--hex",
  ];
  assert.deepEqual(
    lines.map((line) => parse(line).verb),
    ["put", "lease revoke", "user", "put", undefined, undefined, undefined],
  );
});

test("only writes to this cluster are traced, in a format that can be reproduced", () => {
  const traced = [
    "put k v",
    "put k --user a",
    "-wjson del k",
    "txn --endpoints 10.0.0.1:2379,https://10.0.0.1:2379",
    "lease revoke 1f",
  ];
  const others = [
    "put k v --endpoints https://10.0.0.1:2379,https://other:2379",
    "put k v -w fields",
    "put -h",
    "get k",
    "lock l",
    "lease revoke 1f --user a",
    "lease revoke 1f 2f",
  ];
  assert.deepEqual(
    [...traced, ...others].filter((line) =>
      planWriteTrace(parse(line), ["https://10.0.0.1:2379"], {}),
    ),
    traced,
  );
});

function rewrite(chunks: readonly string[], hasTerminal: boolean) {
  const revisions: number[] = [];
  const trace = { verb: "put", format: "simple", lease: "" } as const;
  const { transform, final } = createTraceRewriter(trace, hasTerminal, (each) => {
    revisions.push(each);
  });
  const parts = [...chunks.map((chunk) => [...transform(Buffer.from(chunk))]), [...final()]];
  return { shown: parts.map((part) => Buffer.concat(part).toString()), revisions };
}

const response = '{"header":{"cluster_id":1,"revision":7}}';

test("prompts and a terminal's echo are shown at once", () => {
  assert.deepEqual(rewrite(["Password: ", "\n{", `${response.slice(1)}\n`], false), {
    shown: ["Password: ", "\n", "", "OK\n"],
    revisions: [7],
  });
  assert.deepEqual(rewrite(["{", `}${response}\r\n`], true), {
    shown: ["{", "}", "OK\n"],
    revisions: [7],
  });
});

test("a response that is cut off claims no revision", () => {
  const part = response.slice(0, -2);
  assert.deepEqual(rewrite([part], false), { shown: ["", part], revisions: [] });
});
