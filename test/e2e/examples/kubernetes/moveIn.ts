/** Moves the etcd of a running kube-apiserver into the example's cluster. */

import assert from "node:assert/strict";
import { Ends } from "../../../support/etcd/moveEnds.ts";
import { waitFor } from "../../../support/poll.ts";
import type { ExampleStack } from "../harness/stack.ts";
import { withApiServer, type Ask } from "./apiServer.ts";

/** Where the tests write. */
export const configMaps = "/api/v1/namespaces/kube-system/configmaps";

interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
}

/** What the move has said, and the objects that the old API server has acknowledged. */
export interface Moved {
  readonly said: string;
  readonly written: readonly Metadata[];
}

/**
 * Starts an etcd and an API server on this host, and writes through that while the README's command
 * runs.
 */
export async function moveIn(stack: ExampleStack, command: string): Promise<Moved> {
  const ends = new Ends();
  const written: Metadata[] = [];
  let said: string | undefined;
  try {
    const { clientUrl } = (await ends.side()).member;
    // This host may have no default route to find an address by.
    const flags = [`--etcd-servers=${clientUrl}`, "--advertise-address=192.0.2.1"];
    await withApiServer(process.pid, stack.folder, flags, async (ask) => {
      const moving = stack.shell(`OLD_ETCD=${clientUrl}\n${command}`, 600).then(({ stderr }) => {
        said = stderr;
      });
      const writing = waitFor("the switch", 600, async () => {
        const answer = await ask(configMaps, { metadata: { generateName: "before-" } }).catch(
          () => undefined,
        );
        if (answer !== undefined)
          written.push((JSON.parse(answer) as { metadata: Metadata }).metadata);
        return said;
      });
      await Promise.all([moving, writing]);
      await assert.rejects(
        ask(configMaps, { metadata: { name: "too-late" } }),
        /returned error: 500/,
      );
    });
  } finally {
    await ends.end();
  }
  return { said: said ?? "", written };
}

/**
 * The new API server has every object, at a higher revision, and makes a client that remembers an
 * old one list again.
 */
export async function assertMoved(ask: Ask, { said, written }: Moved): Promise<void> {
  assert.match(said, /raising the cluster's revisions.*Switched: .*all keys are the same/s);
  const last = written.at(-1)?.resourceVersion;
  assert.ok(last !== undefined);
  const { items } = JSON.parse(await ask(configMaps)) as { items: { metadata: Metadata }[] };
  const now = new Map(
    items.map(({ metadata }) => [metadata.uid, BigInt(metadata.resourceVersion)]),
  );
  assert.deepEqual(
    written.filter(({ uid }) => (now.get(uid) ?? 0n) <= BigInt(last)),
    [],
  );
  assert.match(
    await ask(`${configMaps}?watch=1&timeoutSeconds=1&resourceVersion=${last}`),
    /"code":\s*410/,
  );
}
