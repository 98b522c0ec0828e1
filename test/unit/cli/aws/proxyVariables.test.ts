/** Tests which connections use the shell's proxy. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  chooseProxy,
  exemptLocalhostFromProxy,
} from "../../../../scripts/cli/aws/proxyVariables.ts";

const sts = { scheme: "https", host: "sts.amazonaws.com", port: 443 } as const;
const https_proxy = "http://a:3128";

test("the variables are read as the AWS CLI reads them", () => {
  for (const [env, proxy] of [
    [{ http_proxy: https_proxy, all_proxy: https_proxy }, undefined],
    [{ HTTPS_PROXY: "a:3128" }, https_proxy],
    [{ https_proxy, HTTPS_PROXY: "http://b" }, https_proxy],
    [{ https_proxy: "", HTTPS_PROXY: "http://b" }, undefined],
    [{ https_proxy, NO_PROXY: "*" }, undefined],
    [{ https_proxy, no_proxy: "x, .AmazonAWS.com" }, undefined],
    [{ https_proxy, no_proxy: "sts.amazonaws.com" }, undefined],
    [{ https_proxy, no_proxy: "aws.com,,amazonaws.com:80,*.amazonaws.com" }, https_proxy],
  ] as const) {
    assert.equal(chooseProxy(sts, env)?.origin, proxy, JSON.stringify(env));
  }
});

test("only loopback is always direct", () => {
  const hosts = ["localhost", "127.3.2.1", "::1", "127.example", "localhost.example"];
  const proxied = hosts.filter((host) => chooseProxy({ ...sts, host }, { https_proxy }));
  assert.deepEqual(proxied, ["127.example", "localhost.example"]);
});

test("a proxy that cannot be used is refused, without its password", () => {
  for (const value of ["socks5://ada:secret@a", "http://ada:secret@"]) {
    assert.throws(() => chooseProxy(sts, { https_proxy: value }), {
      message: `https_proxy is not an http:// or https:// address: correct it, or add ${sts.host} to no_proxy`,
    });
  }
});

test("the program of `connect` keeps its exceptions, and gains localhost", () => {
  const both = (hosts: string) => ({ no_proxy: hosts, NO_PROXY: hosts });
  for (const [env, added] of [
    [{ no_proxy: "x" }, {}],
    [{ https_proxy, NO_PROXY: "x" }, both("x,localhost")],
    [{ https_proxy, no_proxy: "*" }, both("*")],
    [
      { https_proxy, no_grpc_proxy: "y" },
      { ...both("localhost"), no_grpc_proxy: "y,localhost" },
    ],
  ] as const) {
    assert.deepEqual(exemptLocalhostFromProxy(env), added);
  }
});
