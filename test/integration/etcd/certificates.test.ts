/**
 * Tests the behaviour of etcd that certificate rotation relies on: it reads trusted authorities at
 * start, and its own certificate and the revocation list at every handshake. `make test-etcd` runs
 * it with every minor.
 */

import assert from "node:assert/strict";
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { execa } from "execa";
import { scaleDeadline } from "../../support/deadline.ts";
import { allocateAddress } from "../../support/etcd/addresses.ts";
import { findTlsRejection, type Caller } from "../../support/etcd/certificateTree.ts";
import { generateTestKey } from "../../support/agent/testCertificates.ts";
import { EtcdProcesses } from "../../support/etcd/etcdProcesses.ts";
import { forEachMinor } from "../../support/etcd/etcdPrograms.ts";
import { Machine, newKeys, newTree, type Keys, type Trees } from "../../support/etcd/tlsMachine.ts";
import { waitFor } from "../../support/poll.ts";
import { allRepetitions } from "../../support/repetitions.ts";

const ports = { client: 2379, peer: 2380 } as const;

/**
 * Handshakes one after another in several lanes until it is told to end; returns why some were
 * refused.
 */
function knocking(machine: Machine, caller: Caller, lanes = 4) {
  const refused: string[] = [];
  let count = 0;
  let ended = false;
  const lane = async (): Promise<void> => {
    while (!ended) {
      const reason = await findTlsRejection(machine.address, ports.client, caller);
      count += 1;
      if (reason !== undefined) refused.push(reason);
    }
  };
  const all = Promise.all(Array.from({ length: lanes }, lane));
  return {
    seen: () => count,
    end: async (): Promise<{ count: number; refused: string[] }> => {
      ended = true;
      await all;
      return { count, refused };
    },
  };
}

await forEachMinor((version, programs) => {
  const base = mkdtempSync(join(tmpdir(), "etcd-certificates-"));
  const etcd = new EtcdProcesses(base, programs);
  const machines = [1, 2, 3].map((n) => new Machine(etcd, `m${n}`));
  const [m1] = machines;
  assert.ok(m1 !== undefined);
  const keys = new Map<Machine, Keys>();
  let trees: Trees;
  const callers = new Map<number, Caller>();

  /** A client of one authority that trusts what it was told to. */
  const caller = (number: number, ...trusted: number[]): Caller => {
    const found = callers.get(number);
    assert.ok(found !== undefined);
    return { ...found, ca: trusted.map((each) => trees.client.at(each).selfSigned).join("") };
  };

  const ctl = async (as: Caller, ...args: string[]): Promise<string> => {
    for (const what of ["ca", "cert", "key"] as const)
      writeFileSync(join(base, `client.${what}`), as[what]);
    const { stdout } = await execa(join(programs, "etcdctl"), [
      "--endpoints",
      machines.map(({ address }) => `https://${address}:2379`).join(","),
      "--cacert",
      join(base, "client.ca"),
      "--cert",
      join(base, "client.cert"),
      "--key",
      join(base, "client.key"),
      "--command-timeout",
      `${scaleDeadline(5)}s`,
      ...args,
    ]);
    return stdout;
  };

  before(async () => {
    trees = { client: await newTree("client"), peer: await newTree("peer") };
    for (const number of [1, 2]) {
      const key = await generateTestKey();
      const cert = await trees.client.at(number).sign("somebody", key);
      callers.set(number, { ca: "", cert, key: key.pem });
    }
    for (const machine of machines) {
      const own = await newKeys();
      keys.set(machine, own);
      await machine.install(trees, 1, own);
    }
    for (const machine of machines) machine.start(machines);
    await waitFor(
      "a leader",
      60,
      async () => (await ctl(caller(1, 1), "put", "a", "1")) === "OK" || undefined,
      100,
    );
  });

  after(async () => {
    await Promise.all(machines.map((machine) => machine.stop()));
    rmSync(base, { recursive: true, force: true });
  });

  void it("accepts only clients that present the authority's certificate too, or one of the root", async () => {
    const { address } = m1;
    assert.equal(await findTlsRejection(address, ports.client, caller(1, 1)), undefined);
    const [leaf] = caller(1, 1).cert.split(/(?<=-----END CERTIFICATE-----\n)/);
    const alone = { ...caller(1, 1), cert: leaf ?? "" };
    assert.notEqual(await findTlsRejection(address, ports.client, alone), undefined);
    // Unless the root has signed it.
    const key = await generateTestKey();
    const ofRoot = {
      ca: alone.ca,
      key: key.pem,
      cert: await trees.client.root.sign("somebody", key),
    };
    assert.equal(ofRoot.cert.match(/BEGIN CERTIFICATE/g)?.length, 1);
    assert.equal(await findTlsRejection(address, ports.client, ofRoot), undefined);
    assert.notEqual(await findTlsRejection(address, ports.peer, ofRoot), undefined);
    // Not with a certificate of the other tree.
    const own = keys.get(m1);
    assert.ok(own !== undefined);
    // etcd compares a peer's certificate with the address that it comes from.
    const peer = await trees.peer.at(1).sign("m1", own.peer, ["127.0.0.1"]);
    const asPeer = { ca: trees.client.at(1).selfSigned, cert: peer, key: own.peer.pem };
    assert.notEqual(await findTlsRejection(address, ports.client, asPeer), undefined);
    const toPeers = { ...caller(1, 1), ca: trees.peer.root.certificate };
    assert.notEqual(await findTlsRejection(address, ports.peer, toPeers), undefined);
    assert.equal(
      await findTlsRejection(address, ports.peer, { ...asPeer, ca: toPeers.ca }),
      undefined,
    );
  });

  void it("does not trust another root while it runs", async () => {
    const own = keys.get(m1);
    assert.ok(own !== undefined);
    const strange = { client: await newTree("strange"), peer: trees.peer };
    const key = await generateTestKey();
    const cert = await strange.client.at(1).sign("somebody", key);
    assert.equal(await m1.install(strange, 1, own), true);
    const ca = strange.client.root.certificate;
    assert.notEqual(
      await findTlsRejection(m1.address, ports.client, { ca, cert, key: key.pem }),
      undefined,
    );
    assert.equal(
      await findTlsRejection(m1.address, ports.client, { ...caller(1, 1), ca }),
      undefined,
    );
    await m1.install(trees, 1, own);
  });

  void it("presents a renewed certificate for the same key, and no handshake fails", async (t) => {
    const own = keys.get(m1);
    assert.ok(own !== undefined);
    const knocks = knocking(m1, caller(1, 1));
    t.after(() => knocks.end());
    for (let round = 0; round < (allRepetitions ? 20 : 3); round += 1) {
      const link = readlinkSync(join(m1.root, "etc/etcd/pki"));
      assert.equal(await m1.install(trees, 1, own), true);
      assert.notEqual(readlinkSync(join(m1.root, "etc/etcd/pki")), link);
    }
    await waitFor("handshakes", 60, () => Promise.resolve(knocks.seen() > 100 || undefined), 100);
    assert.deepEqual((await knocks.end()).refused, []);
  });

  void it("changes to another authority and other keys: trust both, re-issue, drop", async (t) => {
    const knocks = knocking(m1, caller(1, 1, 2));
    t.after(() => knocks.end());
    for (const machine of machines) {
      await assert.rejects(
        m1.checkDroppedCaUnused(trees, machines),
        /^Error: m1: on port 2379, m[23] still uses a certificate .* Remedy: no setting alone leads back from this step: follow `etcd-cluster runbook a-ca-was-dropped-too-early`$/,
      );
      const fresh = await newKeys();
      keys.set(machine, fresh);
      assert.equal(await machine.install(trees, 2, fresh), true);
    }
    await m1.checkDroppedCaUnused(trees, machines);
    const { count, refused } = await knocks.end();
    t.diagnostic(`${refused.length} of ${count} handshakes fell between the two files`);
    assert.ok(refused.length <= 2, refused.join("; "));
    const both = caller(1, 1, 2);
    // A client that trusts both is accepted with the old certificate and with the new one.
    assert.equal(await ctl(both, "put", "a", "2"), "OK");
    assert.equal(await ctl(caller(2, 1, 2), "put", "a", "3"), "OK");
    // A client that trusts only the old one refuses the members.
    const late = await findTlsRejection(m1.address, ports.client, caller(1, 1));
    assert.match(late ?? "", /unable to (verify|get)/);

    for (const machine of machines) {
      const own = keys.get(machine);
      assert.ok(own !== undefined);
      await machine.install(trees, 2, own, [1]);
    }
    const peerKey = await generateTestKey();
    const oldPeer = {
      ca: trees.peer.root.certificate,
      cert: await trees.peer.at(1).sign("m1", peerKey, ["127.0.0.1"]),
      key: peerKey.pem,
    };
    const newPeer = {
      ...oldPeer,
      cert: await trees.peer.at(2).sign("m1", peerKey, ["127.0.0.1", allocateAddress()]),
    };
    for (const { address } of machines) {
      assert.notEqual(await findTlsRejection(address, ports.client, both), undefined);
      assert.equal(await findTlsRejection(address, ports.client, caller(2, 2)), undefined);
      assert.notEqual(await findTlsRejection(address, ports.peer, oldPeer), undefined);
      assert.equal(await findTlsRejection(address, ports.peer, newPeer), undefined);
    }
    assert.equal(await ctl(caller(2, 2), "put", "a", "4"), "OK");
    assert.ok(
      machines.every(({ runs }) => runs),
      "no etcd was restarted",
    );
  });

  void it("a member that restarts afterwards connects to the others, and they to it", async () => {
    const m3 = machines[2];
    assert.ok(m3 !== undefined);
    await m3.stop();
    await assert.rejects(
      m1.checkDroppedCaUnused(trees, machines),
      /only when no member uses it any more, and m3 does not answer/,
    );
    m3.start(machines);
    const isHealthy = async () => {
      const one = await ctl(caller(2, 2), "endpoint", "health", "--cluster");
      return !one.includes("unhealthy") || undefined;
    };
    await waitFor("m3 to be healthy", 60, isHealthy, 100);
    assert.equal(await ctl(caller(2, 2), "get", "a", "--print-value-only"), "4");
  });

  void it("rejects revoked clients, leaf-only ones too, while a member is down", async () => {
    const [key, m3] = [await generateTestKey(), machines[2]];
    assert.ok(m3 !== undefined);
    const as = (cert: string): Caller => ({ ...caller(2, 2), cert, key: key.pem });
    const chained = await trees.client.at(2).sign("shop", key);
    const leafOnly = await trees.client.root.sign("shop", key);
    const admitted = async ({ address }: Machine) =>
      Promise.all(
        [as(chained), as(leafOnly), caller(2, 2), caller(1, 2)].map(
          async (each) => (await findTlsRejection(address, ports.client, each)) === undefined,
        ),
      );
    assert.deepEqual(await admitted(m1), [true, true, true, false]);
    await m3.stop();
    const dropped = [trees.client.at(1).certificate];
    const revoked = [...dropped, chained, leafOnly];
    await m1.checkDrop(
      { authorities: "2", revoked: dropped },
      { authorities: "2", revoked },
      machines,
    );
    // The newest desired state also drops the signing CA, which must wait for the member's turn.
    const wanted = [chained, leafOnly, trees.client.at(2).certificate];
    for (const machine of [m1, m3]) await machine.applyRevokedClients(dropped, wanted);
    assert.deepEqual(await admitted(m1), [false, false, true, false]);
    // Without the bucket, the last list stays.
    await m1.applyRevokedClients(dropped, undefined);
    assert.deepEqual(await admitted(m1), [false, false, true, false]);
    m3.start(machines);
    await waitFor("m3", 60, async () => (await admitted(m3))[2] === true || undefined, 100);
    assert.deepEqual(await admitted(m3), [false, false, true, false]);
  });

  void it("changes to other roots with two restarts, and then admits no old key", async () => {
    const next = { client: await newTree("client 2"), peer: await newTree("peer 2") };
    const both = [trees, next];
    const key = await generateTestKey();
    const ca = trees.client.at(2).selfSigned + next.client.at(2).selfSigned;
    const fresh = { ca, cert: await next.client.at(2).sign("shop", key), key: key.pem };
    const install = async (machine: Machine, signing: Trees, trusted: readonly Trees[]) =>
      machine.install(signing, 2, await newKeys(), [], trusted);
    const restartAll = async (signing: Trees, trusted: readonly Trees[], as: Caller) => {
      for (const machine of machines) {
        await install(machine, signing, trusted);
        await machine.stop();
        machine.start(machines);
        const isHealthy = async () => !(await ctl(as, "endpoint", "health")).includes("unhealthy");
        await waitFor(machine.name, 60, async () => (await isHealthy()) || undefined, 100);
      }
    };
    const state = (roots: string, trusted: readonly Trees[]) => ({
      roots,
      clientCa: trusted.map(({ client }) => client.root.certificate).join(""),
      peerCa: trusted.map(({ peer }) => peer.root.certificate).join(""),
    });
    const checkDrop = () => m1.checkDrop(state("2+1", both), state("2", [next]), machines);
    // Whoever has copied the roots' keys can sign new certificates, which no list knows.
    const forged = { ...fresh, cert: await trees.client.root.sign("operator", key) };
    const forgedPeer = {
      ca: state("", both).peerCa,
      cert: await (await trees.peer.root.authority("own")).sign("m1", key, ["127.0.0.1"]),
      key: key.pem,
    };
    const admitted = async () =>
      Promise.all(
        machines
          .flatMap(({ address }) => [
            findTlsRejection(address, ports.client, forged),
            findTlsRejection(address, ports.peer, forgedPeer),
          ])
          .map(async (rejection) => (await rejection) === undefined),
      );

    await restartAll(trees, both, caller(2, 2));
    for (const machine of machines) {
      await assert.rejects(checkDrop(), /still uses a certificate .* a-ca-was-dropped-too-early`$/);
      await install(machine, next, both);
    }
    await checkDrop();
    assert.equal(await ctl(fresh, "put", "a", "5"), "OK");
    assert.deepEqual(await admitted(), Array(6).fill(true));
    await restartAll(next, [next], fresh);
    assert.deepEqual(await admitted(), Array(6).fill(false));
    assert.equal(await ctl(fresh, "get", "a", "--print-value-only"), "5");
  });
});
