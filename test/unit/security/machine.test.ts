/** Tests the security controls for running machines. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

import { machineControls } from "../../e2e/security/controls/machine.ts";
import { type MachineFacts, parseMachineFacts } from "../../e2e/security/controls/machineFacts.ts";
import { buildEtcdEnvironment } from "../../../components/plan/machine/etcdEnvironment.ts";

const recordedText = readFileSync(
  join(import.meta.dirname, "../../e2e/security/golden/machine.txt"),
  "utf8",
);

/** Facts recorded from a machine in the lab; etcd's settings are replaced by the current ones. */
const recorded = parseMachineFacts(recordedText, "10.42.0.5");
const rendered = buildEtcdEnvironment({
  version: "3.7.3",
  member: "m1",
  address: recorded.address,
  backendQuotaGiB: 2,
  grpcGateway: false,
});
const facts: MachineFacts = { ...recorded, etcd: { USER: "etcd", ...rendered } };

it.each(machineControls.map((control) => [control.id, control] as const))("%s", (_, control) => {
  expect(control.check(facts)).toEqual([]);
});

const mutants = machineControls.flatMap((control) =>
  Object.entries(control.mutants).map(
    ([what, mutant]) => [control.id, what, control, mutant] as const,
  ),
);
it.each(mutants)("%s notices: %s", (_, __, control, mutant) => {
  expect(control.check(mutant(facts))).not.toEqual([]);
});

it("every control has a mutant, and a name of its own", () => {
  const ids = machineControls.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  expect(machineControls.filter(({ mutants: each }) => Object.keys(each).length === 0)).toEqual([]);
});

it("a host key before the pinned one is noticed", () => {
  const text = recordedText.replace(/^hostkey /m, "hostkey /etc/ssh/ssh_host_rsa_key\n$&");
  const sshd = machineControls.find(({ id }) => id === "sshd");
  expect(sshd?.check(parseMachineFacts(text, recorded.address))).toEqual([
    "hostkey is /etc/ssh/ssh_host_rsa_key /etc/ssh/ssh_host_ed25519_key, not /etc/ssh/ssh_host_ed25519_key",
  ]);
});

it("a missing section of a machine's answer is an error", () => {
  expect(() => parseMachineFacts("== modes\n700 etcd:etcd /x\n", "10.0.0.1")).toThrow(
    /says nothing of etcd/,
  );
});
