/** Reads from the stack's outputs what the operators' scripts need. The values are checked, because they become host names and file contents. */

import { execa } from "execa";
import { z } from "zod";
import { memberName } from "../../../components/contract/memberName.ts";
import { useRegionOf } from "./region.ts";
import { outputsFromState } from "./stateOutputs.ts";

const sshKey = z
  .string()
  .transform((text) => text.trim())
  .pipe(z.string().regex(/^(ssh-ed25519|ecdsa-sha2-nistp256|ssh-rsa) [A-Za-z0-9+/=]+( \S+)?$/));

const memberSchema = z.object({
  name: memberName,
  zone: z.string().regex(/^[a-z0-9-]+$/),
  address: z.ipv4(),
  volumeId: z.string().regex(/^vol-[0-9a-f]+$/),
  groupName: z.string().regex(/^[A-Za-z0-9._-]+$/),
});

/** The outputs that the scripts use. */
export const stackSchema = z.object({
  /** Empty if members are reached directly; so is its key. */
  bastionHost: z.union([z.literal(""), z.ipv4(), z.string().regex(/^[a-z0-9][a-z0-9.-]{0,252}$/)]),
  bastionHostKey: z.union([z.literal(""), sshKey]),
  /** Only for a bastion that the cluster did not create; otherwise null, or missing. */
  bastionLogin: z
    .object({
      port: z.int().min(1).max(65_535),
      user: z.string().regex(/^[a-z_][a-z0-9_.-]*$/),
      privateKey: z.string().startsWith("-----BEGIN "),
    })
    .nullish()
    .transform((login) => login ?? undefined),
  members: z.array(memberSchema).min(1),
  memberHostKeys: z.record(z.string(), sshKey),
  sshPrivateKey: z.string().startsWith("-----BEGIN "),
  etcdVersion: z.string().regex(/^3\.[0-9]+\.[0-9]+$/),
});

/** A cluster as its stack describes it. Contains the operators' SSH key: never print it as a whole. */
export type Stack = z.infer<typeof stackSchema>;

/** A member as its stack describes it. */
export type Member = z.infer<typeof memberSchema>;

/** Runs Pulumi on the selected stack (PULUMI_STACK or `pulumi stack select`) and returns its output. */
export async function pulumi(...args: readonly string[]): Promise<string> {
  const result = await execa("pulumi", [...args, "--non-interactive"], {
    reject: false,
    maxBuffer: 512 * 1024 * 1024,
    stdin: "ignore",
  });
  if (result.exitCode !== 0) {
    if (result.code === "ENOENT") throw new Error("the Pulumi CLI is not on this machine's PATH");
    const output = result.stderr.trim() === "" ? String(result.shortMessage) : result.stderr.trim();
    throw new Error(`pulumi ${args[0] ?? ""} ${args[1] ?? ""}: ${output}`);
  }
  return result.stdout;
}

/** Reads the selected stack. From then on, calls to AWS go to its region. */
export async function readStack(): Promise<Stack> {
  const stack = await selectedStack();
  useRegionOf(stack.members[0]?.zone ?? "");
  return stack;
}

/**
 * Before the first successful `pulumi up` there are no outputs, but machines whose logs are needed; then the same
 * facts come from the resources in the state.
 */
async function selectedStack(): Promise<Stack> {
  const outputs: unknown = JSON.parse(await pulumi("stack", "output", "--json", "--show-secrets"));
  const complete = stackSchema.safeParse(outputs);
  if (complete.success) return complete.data;
  const exported: unknown = JSON.parse(await pulumi("stack", "export", "--show-secrets"));
  return stackFrom(outputsFromState(exported));
}

/** The stack with these outputs; throws an error that names the missing ones. */
export function stackFrom(outputs: unknown): Stack {
  const derived = stackSchema.safeParse(outputs);
  if (derived.success) return derived.data;
  // Only the names of missing outputs: zod's own message might quote a value.
  const missing = [...new Set(derived.error.issues.map(({ path }) => String(path[0])))].join(", ");
  throw new Error(
    `the stack has no cluster yet (missing: ${missing}): run \`pulumi up\` first, or select another stack`,
  );
}

/** The named member; throws an error that lists the members if there is none. */
export function memberNamed(stack: Stack, name: string): Member {
  const found = stack.members.find((member) => member.name === name);
  if (found === undefined) {
    const names = stack.members.map((member) => member.name).join(", ");
    throw new Error(`there is no member ${name}; the cluster has ${names}`);
  }
  return found;
}
