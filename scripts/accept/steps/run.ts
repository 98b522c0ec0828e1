/** Carries out an acceptance run. */

import { AutoScaling } from "@aws-sdk/client-auto-scaling";
import { EC2 } from "@aws-sdk/client-ec2";
import { errorMessage } from "../../../components/contract/util/errorMessage.ts";
import { summarizeLeftovers, listManualCleanupSteps, type LeftoverResource } from "../leftovers.ts";
import { AcceptanceResultRecorder } from "../resultRecorder.ts";
import type { AcceptanceStepOutcome } from "../report.ts";
import type { StackConfigValues } from "../settings.ts";
import { acceptanceSteps, type AcceptanceStepName } from "../stepList.ts";
import { progressReporter } from "../../cli/terminal/progress.ts";
import { formatDuration } from "../../cli/terminal/table.ts";
import { destroyAcceptanceStack } from "./cleanUp.ts";
import { startStopwatch } from "./clock.ts";
import { waitForHealthyMembers, type AcceptanceStepContext } from "./context.ts";
import { AcknowledgedWriteTracker } from "./data.ts";
import type { InterruptHandler } from "./interruption.ts";
import { AcceptanceStack } from "./stack.ts";
import { acceptanceStepRunners, formatRetryCaveat } from "./stepRunners.ts";
import { getShellClientConfig } from "../../cli/aws/shellConfig.ts";

/** An acceptance run's cluster, region and account, and where its output goes. */
export interface AcceptanceRunOptions {
  readonly cluster: string;
  readonly region: string;
  readonly account: string;
  readonly log: string;
  readonly interruption: Pick<InterruptHandler, "runSignal" | "cleanupSignal">;
  readonly printLine: (line: string) => void;
}

/** One run: its stack, its steps, and its clean-up. */
export class AcceptanceRun {
  readonly results = new AcceptanceResultRecorder();
  readonly #interruption: AcceptanceRunOptions["interruption"];
  readonly #context: AcceptanceStepContext;
  readonly #elapsed = startStopwatch();
  readonly #writes = new AcknowledgedWriteTracker();

  constructor({ cluster, region, account, log, interruption, printLine }: AcceptanceRunOptions) {
    const { results } = this;
    this.#interruption = interruption;
    this.#context = {
      stack: new AcceptanceStack(cluster, region, log, interruption.runSignal),
      region,
      account,
      printLine,
      ec2: new EC2({ ...getShellClientConfig(), region }),
      groups: new AutoScaling({ ...getShellClientConfig(), region }),
      signal: interruption.runSignal,
      recordAnswer: (name, answer) => {
        results.recordAnswer(name, answer);
      },
      recordUnanswered: (name, reason) => {
        results.unanswered[name] = errorMessage(reason);
      },
    };
  }

  /** Creates the run's stack. If that fails, removes the stack file, so that nothing is left. */
  async create(settings: StackConfigValues): Promise<void> {
    try {
      await this.#context.stack.create(settings);
    } catch (error) {
      await this.drop();
      throw error;
    }
  }

  /** Removes the run's empty stack, if it exists, and its stack file. */
  async drop(): Promise<void> {
    const { stack } = this.#context;
    stack.setAbortSignal(this.#interruption.cleanupSignal);
    await stack.drop();
  }

  /**
   * Runs the steps in order, until an interrupt, or until a failed step leaves the cluster
   * unhealthy. After any other failure the remaining steps still run. Returns whether all passed.
   */
  async runSteps(): Promise<boolean> {
    let all = true;
    for (const name of Object.keys(
      acceptanceStepRunners,
    ) as (keyof typeof acceptanceStepRunners)[]) {
      if (await this.#step(name)) continue;
      all = false;
      if (name === "up" || !(await this.#isHealthy())) break;
    }
    return all;
  }

  /** Runs one step, and checks that the keys written before it still exist afterwards. */
  async #step(name: keyof typeof acceptanceStepRunners): Promise<boolean> {
    const { stack, signal } = this.#context;
    this.#announce(name);
    const elapsed = startStopwatch();
    try {
      if (name !== "up") await this.#writes.write(stack, name);
      const but = await progressReporter.during(name, () =>
        acceptanceStepRunners[name](this.#context),
      );
      if (name !== "up") await this.#writes.check(stack);
      this.#recordOutcome(name, { seconds: elapsed(), but });
      return true;
    } catch (error) {
      const failure = signal.aborted ? "interrupted" : errorMessage(error);
      this.#recordOutcome(name, { seconds: elapsed(), failure });
      return false;
    }
  }

  async #isHealthy(): Promise<boolean> {
    const { stack, signal, printLine } = this.#context;
    try {
      await waitForHealthyMembers(stack, 300);
      await this.#writes.check(stack);
      return true;
    } catch (error) {
      if (!signal.aborted) printLine(`the remaining steps are skipped: ${errorMessage(error)}`);
      return false;
    }
  }

  /** Destroys the run's cluster. Returns what could not be removed. */
  async finish(killed: boolean): Promise<string[]> {
    const signal = this.#interruption.cleanupSignal;
    const { stack, region, printLine, recordAnswer: answer } = this.#context;
    // The CLI's modules read stack and region from the environment.
    Object.assign(process.env, { PULUMI_STACK: stack.cluster, AWS_REGION: region });
    stack.setAbortSignal(signal);
    this.#announce("destroy");
    const elapsed = startStopwatch();
    try {
      const cleaned = await progressReporter.during("destroy", () =>
        destroyAcceptanceStack({ ...this.#context, signal }, killed),
      );
      const { failure, atOnce, destroySeconds, left } = cleaned;
      this.#recordOutcome("destroy", {
        seconds: destroySeconds,
        but: formatRetryCaveat(cleaned),
        failure,
      });
      if (!killed) answer("bucketEmptied", atOnce ? "yes" : "no");
      const seconds = elapsed() - destroySeconds;
      if (left.length === 0 && failure === undefined) {
        this.#recordOutcome("left", { seconds });
        return [];
      }
      const summary = left.length === 0 ? ["what Pulumi's state names"] : summarizeLeftovers(left);
      this.#recordOutcome("left", { seconds, failure: summary.join("\n") });
      this.#printLeftovers(left);
      return summary;
    } catch (error) {
      this.#recordOutcome("left", { seconds: elapsed(), failure: errorMessage(error) });
      printLine("it is not known what is left: etcd-cluster accept --clean continues");
      return ["not known: the clean-up did not finish"];
    }
  }

  #printLeftovers(left: readonly LeftoverResource[]): void {
    const { printLine, stack, region } = this.#context;
    printLine("\nThese resources may cost money. etcd-cluster accept --clean tries again.");
    if (left.length > 0) printLine("By hand:");
    for (const remedy of listManualCleanupSteps(left, stack.cluster, region))
      printLine(`  ${remedy}`);
  }

  #announce(name: AcceptanceStepName): void {
    const { does, minutes } = acceptanceSteps[name];
    this.#context.printLine(
      `== ${does} (at ${formatDuration(this.#elapsed())}, about ${minutes} min on AWS)`,
    );
  }

  #recordOutcome(name: AcceptanceStepName, outcome: AcceptanceStepOutcome): void {
    this.results.outcomes[name] = outcome;
    const { seconds, but, failure } = outcome;
    const passed = but === undefined ? "passed" : `passed, but ${but}`;
    const text = failure === undefined ? passed : `failed: ${failure}`;
    this.#context.printLine(`   ${text} (${formatDuration(seconds)})`);
  }
}
