/** Checks that the member's next machine would find its image, its boot objects and its keys. */

import {
  buildImageBlocker,
  buildImageQuery,
  formatKeptMachine,
  formatLaunchBlockers,
  hasAvailableImage,
  listBootObjectBlockers,
  listParameterBlockers,
  type UnreadableObject,
} from "../../../components/contract/limits/launchBlockers.ts";
import { bucketKeys, followWantedPointer } from "../../../components/contract/names/storage.ts";
import { NonRetryableError } from "../../../components/contract/util/retry.ts";
import { isKeyUnusable } from "../../../components/contract/util/unreadableObject.ts";
import { readPrivateKeyParameter } from "../adapters/aws/parameterStore.ts";
import type { DesiredState, Machine } from "../adapters/machine/desiredState.ts";
import type { BootFault, SuccessorProblem } from "../adapters/machine/successorProblem.ts";
import { readFileIfExists } from "../adapters/os/files.ts";
import { describeError, logLine } from "../adapters/os/log.ts";
import { paths } from "../adapters/os/paths.ts";

type Finding = BootFault | { readonly state: "readable" };

/**
 * A lookup that fails blocks nothing, but leaves an earlier answer standing. Otherwise a check that
 * is repeated for days would pass at AWS's first timeout.
 */
export class SuccessorCheck {
  readonly #machine: Machine;
  /** By image id, object key or parameter name. */
  readonly #findings: Map<string, Finding>;
  readonly #failing = new Set<string>();

  constructor(machine: Machine, knownFaults: SuccessorProblem["faults"] = {}) {
    this.#machine = machine;
    this.#findings = new Map(Object.entries(knownFaults));
  }

  /** Why the member keeps its machine, with the remedy; undefined if nothing is known to be wrong. */
  async findRefusal(desired: DesiredState): Promise<string | undefined> {
    const problem = await this.findProblem(desired);
    return problem && formatKeptMachine(this.#machine.member, problem.reason);
  }

  async findProblem({ config, sha256 }: DesiredState): Promise<SuccessorProblem | undefined> {
    const machine = this.#machine;
    // An update to another desired state writes the `approved` pointer anew.
    const keepsPointer = (await readFileIfExists(paths.approved))?.trim() === sha256;
    const keys = [
      ...(keepsPointer ? await this.#listPointerKeys() : []),
      bucketKeys.config(machine.member, sha256),
      ...Object.values(config.artifacts).map((each) => bucketKeys.artifact(each.sha256)),
    ];
    const { enabled, passwordKeys = [] } = config.access;
    const parameters = [...Object.values(config.parameters), ...(enabled ? passwordKeys : [])];
    const images = config.machine === undefined ? [] : [config.machine.imageId];
    await Promise.all([
      ...images.map((id) => this.#lookUp(id, probeImage)),
      ...keys.map((key) => this.#lookUp(key, probeObject)),
      ...parameters.map((name) => this.#lookUp(name, probeParameter)),
    ]);
    const isMissing = (subject: string): boolean =>
      this.#findings.get(subject)?.state === "missing";
    const unreadable = keys.flatMap((key): UnreadableObject[] => {
      const state = this.#findings.get(key)?.state;
      return state === "missing" || state === "archived" ? [{ key, state }] : [];
    });
    const blockers = [
      ...images.filter(isMissing).map(buildImageBlocker),
      ...listBootObjectBlockers(config.bucket, unreadable, (...words) =>
        ["aws", ...words, "--region", config.region].join(" "),
      ),
      ...listParameterBlockers(parameters.filter(isMissing)),
    ];
    const reason =
      blockers.length > 0
        ? formatLaunchBlockers(blockers)
        : [...keys, ...parameters]
            .map((subject) => this.#findings.get(subject))
            .find((finding) => finding?.state === "keyUnusable")?.reason;
    if (reason === undefined) return undefined;
    const faults = [...images, ...keys, ...parameters].flatMap((subject) => {
      const finding = this.#findings.get(subject);
      return finding === undefined || finding.state === "readable"
        ? []
        : [[subject, finding] as const];
    });
    return { reason, faults: Object.fromEntries(faults) };
  }

  async #listPointerKeys(): Promise<string[]> {
    const { bucket, member } = this.#machine;
    const [approved, wanted] = [bucketKeys.approved(member), bucketKeys.wanted(member)];
    const followsWanted = await bucket.get(approved).then(
      (pointer) => pointer?.text.trim() === followWantedPointer,
      () => this.#findings.has(wanted),
    );
    if (!followsWanted) this.#findings.delete(wanted);
    return followsWanted ? [approved, wanted] : [approved];
  }

  async #lookUp(
    subject: string,
    probe: (machine: Machine, subject: string) => Promise<Finding>,
  ): Promise<void> {
    try {
      this.#findings.set(subject, await probe(this.#machine, subject));
      this.#failing.delete(subject);
    } catch (error) {
      if (this.#failing.has(subject)) return;
      this.#failing.add(subject);
      logLine(`cannot check ${subject}, which the next machine needs: ${describeError(error)}`);
    }
  }
}

/** Throws if the member's next machine is known not to boot with this desired state. */
export async function requireSuccessor(machine: Machine, desired: DesiredState): Promise<void> {
  const refusal = await new SuccessorCheck(machine).findRefusal(desired);
  if (refusal !== undefined) throw new NonRetryableError(refusal);
}

async function probeImage({ clients }: Machine, imageId: string): Promise<Finding> {
  const { DescribeImagesCommand } = await import("../adapters/aws/sdk/ec2.ts");
  const ec2 = await clients.ec2();
  const answer = await ec2.send(new DescribeImagesCommand(buildImageQuery(imageId)));
  return { state: hasAvailableImage(answer) ? "readable" : "missing" };
}

async function probeObject({ bucket }: Machine, key: string): Promise<Finding> {
  try {
    return { state: await bucket.probe(key) };
  } catch (error) {
    if (isKeyUnusable(error)) return { state: "keyUnusable", reason: error.message };
    throw error;
  }
}

async function probeParameter({ clients }: Machine, name: string): Promise<Finding> {
  try {
    await readPrivateKeyParameter(clients, name);
    return { state: "readable" };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error.name === "ParameterNotFound") return { state: "missing" };
    // SSM reports a disabled or deleted KMS key at once, whereas S3 may still have it cached.
    if (error.name !== "InvalidKeyId") throw error;
    const remedy = "bring the key back, see `etcd-cluster runbook something-was-deleted`";
    const reason = `the KMS key of ${name} cannot be used. Remedy: ${remedy}. SSM says: ${error.message}`;
    return { state: "keyUnusable", reason };
  }
}
