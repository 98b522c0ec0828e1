/**
 * The agent's process and its machine: failpoints, systemd, locks, and what does not matter to the
 * model.
 */

import { acting, done, getDecision, pause } from "../coroutines.ts";

const nothing = (): Promise<void> => done(undefined);

export const publishAgentState = nothing;
export const recordEvent = (): undefined => undefined;
export const runRecoveryStep = (_name: string, step: () => unknown) => step();
export const approveDesiredState = nothing;
export const fetchArtifacts = nothing;
export const installArtifacts = nothing;
export const growFileSystem = nothing;
export const runOrThrow = nothing;
export const fetchRevokedClients = nothing;
/** The model runs no upkeep, which alone deletes a folder, so it needs no evidence for that. */
export const readRestoreEvidence = nothing;
export const markNewData = nothing;
export const markRestoredData = nothing;
export const readAccessMetadata = (): Promise<object> => done({});
export const buildAccessMetadata = readAccessMetadata;
export const blockClientsBeforeStart = nothing;
export const refreshRevocationList = nothing;
export const installPrivateKeys = nothing;
export const loadPrivateKeys = (): Promise<object> => done({});

/** A call that misses its deadline is one of the bucket's failed calls, whose puts may land late. */
export const startDeadline = () => (call: unknown) => call;

export function logLine(message: string): void {
  const { world, machine } = acting();
  world.say(`${machine.member.name} ${machine.instanceId}`, message);
}

export const describeError = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

/** Any named effect can be broken by its name. */
export async function withFailpoints<T>(name: string, effect: () => Promise<T>): Promise<T> {
  await pause(name);
  const broken = acting().world.rules.effects[name];
  return broken === undefined ? effect() : ((await broken(effect)) as T);
}

export async function stopEtcd(): Promise<void> {
  const { world, machine } = acting();
  if (["hold", "attest"].includes(getDecision().action.kind) && !world.rules.order.stopToAttest) {
    return;
  }
  await pause("takes the permit away");
  machine.permit = false;
  await pause("stops etcd");
  world.kill(machine, true);
  machine.service = "stopped";
}

export async function startEtcd(): Promise<void> {
  const { world, machine } = acting();
  await pause("gives the permit");
  machine.permit = true;
  world.kill(machine, true);
  machine.service = "starting";
  machine.restarts = 0;
}

/** Only the upload lock is taken here; the loop takes the round's lock. */
export async function withLock<T>(action: () => Promise<T>): Promise<T> {
  const { machine } = acting();
  if (machine.upload !== undefined) {
    throw new Error("an upload is in flight");
  }
  machine.upload = machine.lock;
  machine.read.clear();
  try {
    return await action();
  } finally {
    machine.upload = undefined;
  }
}
