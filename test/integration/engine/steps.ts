/** Draws changes, ways to run Pulumi, and changes that must be refused. */

import assert from "node:assert/strict";

import { seededRandom } from "../../../lab/front/weather.ts";
import type { Operation } from "../../support/engine/providers.ts";
import { unrelatedUrn, type RunOptions } from "../../support/engine/standInStack.ts";
import { readDesiredState, type World } from "../../support/engine/world.ts";
import { listRevokedClientKeys, readRotations, readSshGenerations, type Config } from "./judge.ts";

type Draw = <Item>(items: readonly Item[]) => Item;

export function createDraw(...seed: (number | string)[]): Draw {
  let count = 0;
  return (items) =>
    items[Math.floor(seededRandom(...seed, count++) * items.length)] ?? assert.fail("no choice");
}

const rotatedSettings = ["rootAuthorities", "certificateAuthorities"] as const;
const rotation = [1, 2, 3, 4, 5].flatMap((n) => [`${n}`, `${n}+${n + 1}`, `${n + 1}+${n}`]);

/** Only one rotation can be under way, so that one takes the other's place. */
function listRotatable(config: Config) {
  const underWay = rotatedSettings.find((name) => config[name].includes("+"));
  return rotatedSettings.map((name) => underWay ?? name);
}

/** Returns one changed setting, or one of the `earlier` configs. */
export function drawChange(
  draw: Draw,
  config: Config,
  earlier: readonly Config[],
): Partial<Config> {
  const { revokedClientKeys: revoked, clientCertificates: clients } = config;
  const [client, added] = [draw(Object.keys(clients)), `app${Object.keys(clients).length + 1}`];
  return draw<Partial<Config>>([
    { revokedClientKeys: { ...revoked, [client]: (revoked[client] ?? 0) + 1 } },
    { clientCertificates: { ...clients, [added]: { parameterName: `/clients/${added}` } } },
    ...listRotatable(config).map((name) => ({
      [name]: rotation[rotation.indexOf(config[name]) + 1],
    })),
    { sshKeyGeneration: config.sshKeyGeneration + 1 },
    { size: draw(config.size === 3 ? [1, 5] : [3]) },
    draw(earlier),
    draw(earlier.slice(-1)),
  ]);
}

export interface Way extends RunOptions {
  /** Whether the run may leave changes out, even if it succeeds. */
  readonly isPartial?: true;
}

export function drawWay(draw: Draw, size: number, urns: readonly string[]): Way {
  const ofRoll = urns.filter((urn) => /:(Command|BucketObjectv2)::/.test(urn));
  const urn = draw(draw([[unrelatedUrn], ofRoll, urns, urns]));
  const member = draw(Array.from({ length: size }, (_, index) => `m${index + 1}`));
  const verb = draw(["wait", "repair", "converge", "back", "bootstrap", "logins", "verify"]);
  const names = [`etcd-${member}-${verb}`, draw(["etcd-resize", ""]), `etcd-${member}-verify`];
  // Not every change runs every command, so this selects the first of `names` that does run.
  let selected: Operation | undefined;
  const atCommand = (operation: Operation) => {
    if (operation.command !== undefined && names.includes(operation.name)) selected ??= operation;
    return operation === selected;
  };
  const atType = (end: string) => (operation: Operation) => operation.type.endsWith(end);
  return draw<Way>([
    {},
    {},
    { args: ["--target", urn], isPartial: true },
    { args: ["--target", urn, "--target-dependents"], isPartial: true },
    { args: ["--exclude", urn], isPartial: true },
    { failAt: atCommand },
    { failAt: atCommand, args: ["--continue-on-error"] },
    { cancelAt: draw([atCommand, atCommand, atType(":Parameter"), atType(":BucketObjectv2")]) },
    { args: ["--refresh", ...draw([[], ["--run-program"]])] },
    {
      command: ["refresh", "--yes", "--skip-preview"],
      args: draw([[], ["--run-program"], ["--run-program"]]),
      isPartial: true,
    },
  ]);
}

/** One setting that would harm the cluster as the world has it; often one that has just changed. */
export function drawForbiddenChange(
  draw: Draw,
  world: World,
  config: Config,
  change: Partial<Config>,
): Partial<Config> {
  const applied = world.voters.flatMap((member) => world.applied.get(member) ?? []);
  const seen = [
    ...applied,
    ...world.voters.flatMap((member) => readDesiredState(world, member) ?? []),
  ];
  const generation = Math.max(
    ...world.voters.flatMap((member) => readSshGenerations(world, member)),
  );
  const revoked = seen.flatMap(listRevokedClientKeys).sort((a, b) => a.key - b.key);
  const forbidden: Partial<Config>[] = [
    { volumeSizeGiB: config.volumeSizeGiB - 1 },
    ...(generation > 1 ? [{ sshKeyGeneration: generation - 1 }] : []),
    ...(world.voters.length === 5 ? [{ size: 1 }] : []),
    ...[...new Map(revoked.map(({ client, key }) => [client, key]))].map(([client, key]) => ({
      revokedClientKeys: { ...config.revokedClientKeys, [client]: key - 1 },
    })),
    ...listRotatable(config).flatMap((name) => {
      const steps = seen.map((each) => rotation.indexOf(readRotations(each)[name]));
      const [least, most] = [Math.min(...steps), Math.max(...steps)];
      // Every third step drops an authority, and cannot be undone.
      return [least + 2, most - (most % 3 === 0 ? 1 : 2)]
        .filter((step) => step >= 0)
        .map((step) => ({ [name]: rotation[step] }));
    }),
  ];
  const related = forbidden.filter((each) => Object.keys(each).join() in change);
  return draw(related.length === 0 ? forbidden : draw([related, related, forbidden]));
}
