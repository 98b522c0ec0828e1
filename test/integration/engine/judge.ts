/** Judges runs only by what the stand-ins saw, never by the component's records. */

import assert from "node:assert/strict";

import type { MemberConfig } from "../../../components/contract/stored/memberConfig.ts";
import type { MemberLogins } from "../../../components/contract/access/operators.ts";
import { allMemberNames, bucketKeys } from "../../../components/contract/names/storage.ts";
import type { Operation } from "../../support/engine/providers.ts";
import {
  parseMemberName,
  readDesiredState,
  readObject,
  type World,
} from "../../support/engine/world.ts";

/** The settings that the steps change. */
export interface Config {
  readonly size: number;
  readonly volumeSizeGiB: number;
  readonly sshKeyGeneration: number;
  readonly rootAuthorities: string;
  readonly certificateAuthorities: string;
  readonly revokedClientKeys: Record<string, number>;
  readonly clientCertificates: Record<string, { parameterName: string }>;
}

export interface History {
  /** By place: the keys, or generations of keys, that were revoked or replaced there. */
  readonly withdrawn: Map<string, Set<string>>;
  /** Every certificate that a client was given. */
  readonly handedOut: Set<string>;
  readonly violations: Set<string>;
}

/** The stand-ins' keys and certificates are their resources' ids in base64. */
function decodeIds(text: string): string[] {
  return [
    ...text.matchAll(
      /(?:BEGIN (?:CERTIFICATE|OPENSSH PRIVATE KEY)-----(?:\n|\\n)|ssh-ed25519 )([\w+/=]+)/g,
    ),
  ].map(([, id = ""]) => atob(id));
}

function parseClientKey(id: string) {
  return { client: /consumer-(\w+)/.exec(id)?.[1], key: Number(/~key(\d+)/.exec(id)?.[1] ?? 1) };
}

export function readRotations({ certificates }: MemberConfig) {
  return {
    rootAuthorities: certificates.roots ?? "1",
    certificateAuthorities: certificates.authorities,
  };
}

export function listRevokedClientKeys({ certificates }: MemberConfig) {
  return decodeIds(certificates.revoked.join()).flatMap((id) => {
    const { client, key } = parseClientKey(id);
    return client === undefined ? [] : [{ id, client, key }];
  });
}

/** The generations of the SSH keys in the bucket and in SSM, which a member takes by itself. */
export function readSshGenerations(world: World, member: string): number[] {
  const text = readObject(world, bucketKeys.logins(member));
  if (text === undefined) return [];
  const { pulumiKey, hostKey } = JSON.parse(text) as MemberLogins;
  const parameter = world.resources.get(world.applied.get(member)?.parameters.sshHostKey ?? "");
  return decodeIds([pulumiKey, hostKey, parameter?.fields["value"]].join(" ")).map((id) =>
    Number(/(\d+)-\w+$/.exec(id)?.[1] ?? 1),
  );
}

function listOlderGenerations(what: string, oldestValid: number): string[] {
  return Array.from({ length: oldestValid - 1 }, (_, index) => `${what} ${index + 1}`);
}

function listWithdrawnKeys(config: MemberConfig): string[] {
  return [
    ...listRevokedClientKeys(config).map(({ id }) => id),
    ...Object.entries(readRotations(config)).flatMap(([setting, value]) =>
      listOlderGenerations(setting, Math.min(...value.split("+").map(Number))),
    ),
  ];
}

/** Call this after every operation: a key that is valid again for a moment counts too. */
export function observeOperation(world: World, history: History, operation: Operation): void {
  const compare = (place: string, withdrawn: string[]) => {
    for (const key of history.withdrawn.get(place) ?? []) {
      if (!withdrawn.includes(key)) history.violations.add(`${key} is valid again in ${place}`);
    }
    history.withdrawn.set(place, new Set(withdrawn));
  };
  for (const member of allMemberNames) {
    const [wanted, applied] = [readDesiredState(world, member), world.applied.get(member)];
    if (wanted) compare(`the desired state of ${member}`, listWithdrawnKeys(wanted));
    if (applied) compare(member, listWithdrawnKeys(applied));
    for (const [index, generation] of readSshGenerations(world, member).entries()) {
      compare(`SSH key ${index + 1} of ${member}`, listOlderGenerations("generation", generation));
    }
  }
  const { kind, type, name, inputs } = operation;
  const isParameter = type.endsWith(":Parameter");
  if (isParameter) for (const id of decodeIds(String(inputs["value"]))) history.handedOut.add(id);
  const member = parseMemberName(name) ?? "";
  if (kind !== "delete" || !type.startsWith("aws:") || !world.voters.includes(member)) return;
  // A rotation deletes the parameters of keys that the member no longer uses.
  const inUse: unknown[] = Object.values(world.applied.get(member)?.parameters ?? {});
  if (!isParameter || inUse.includes(inputs["name"])) {
    history.violations.add(`${type} ${name} was deleted while ${member} votes`);
  }
}

/** `wait`, `repair` and `verify` run on all members at once, and nothing waits for `logins`. */
export function listCommandsAfterFailure(operations: readonly Operation[]): string[] {
  const commands = operations.filter(
    ({ command, name }) => command !== undefined && !name.endsWith("-logins"),
  );
  const first = commands.find(({ failed, name }) => failed && !name.endsWith("-verify"));
  if (first === undefined) return [];
  return commands
    .slice(commands.indexOf(first) + 1)
    .filter(({ name }) => /-(converge|back|bootstrap|resize|verify)$/.test(name))
    .map(({ name }) => `${name} ran after ${first.name} had failed`);
}

/** Lists the settings, in the form that `etcd-cluster settings` prints, that are not in force. */
export function listUnapplied(
  world: World,
  { handedOut }: History,
  settings: Readonly<Record<string, string>>,
): string[] {
  return world.voters.flatMap((member) => {
    const config = world.applied.get(member);
    assert.ok(config, `${member} votes, and has no machine`);
    const actual: Record<string, string> = {
      ...readRotations(config),
      size: String(world.voters.length),
      volumeSizeGiB: String(config.volume.sizeGiB),
      sshKeyGeneration: [...new Set(readSshGenerations(world, member))].join(),
    };
    const revoked = listRevokedClientKeys(config).map(({ id }) => id);
    const accepted = [...handedOut].filter((id) => !revoked.includes(id)).map(parseClientKey);
    return Object.entries(settings)
      .filter(
        ([path, value]) =>
          (actual[path] ?? value) !== value ||
          (path.endsWith(".parameterName") && !world.resources.has(value)) ||
          accepted.some(
            ({ client = "", key }) =>
              path === `revokedClientKeys.${client}` && key <= Number(value),
          ),
      )
      .map(([path, value]) => `${path}=${value} is not in force on ${member}`);
  });
}

export function flattenConfig(config: object, prefix = ""): Record<string, string> {
  return Object.fromEntries(
    Object.entries(config as Record<string, object | string | number>).flatMap(([name, value]) =>
      typeof value === "object"
        ? Object.entries(flattenConfig(value, `${prefix}${name}.`))
        : [[prefix + name, String(value)]],
    ),
  );
}
