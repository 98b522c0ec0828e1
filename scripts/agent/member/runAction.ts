/** Maps each action of decisions/member/nextAction.ts to the code that does it. */

import { createClusterRecord } from "../adapters/aws/recordStore.ts";
import { readAgentTls } from "../adapters/etcd/client.ts";
import { publishAgentState } from "../adapters/machine/agentState.ts";
import { withFailpoints } from "../adapters/os/failpoint.ts";
import { logLine } from "../adapters/os/log.ts";
import { stopEtcd } from "../adapters/os/systemd.ts";
import { createReplacementVolume } from "../adapters/volume/create.ts";
import { listDivergedCopies } from "../adapters/volume/divergedCopies.ts";
import { getRoster } from "../cluster/record.ts";
import type { AgentAction } from "../decisions/facts.ts";
import { describeWait } from "../decisions/member/waitRemedies.ts";
import { publishAttestation } from "../recovery/attest.ts";
import type { ActionContext } from "../recovery/context.ts";
import { publishDivergenceNotices } from "../recovery/divergenceNotices.ts";
import { recoverAutomatically } from "../recovery/newGeneration.ts";
import { restoreMemberData } from "../recovery/restore.ts";
import { noteStopForRestore } from "../recovery/restoreEvidence.ts";
import {
  openRollCall,
  closeRollCall,
  restoreLastGoodRecord,
  publishMemberReport,
  reportKeyHashes,
} from "../recovery/rollCall.ts";
import { promoteLearner } from "./learner.ts";
import { raiseCorruptAlarm } from "../consistency/peers.ts";
import {
  bootstrapInitialMember,
  installAndStartEtcd,
  rejoinAsLearner,
  startOnExistingData,
} from "./start.ts";
import { holdEtcdForRollCall, markDataCorrupt, setDataDirAside } from "./stop.ts";

/** Carries out the chosen action. If that throws, the next round decides again. */
export async function runAction(action: AgentAction, context: ActionContext): Promise<void> {
  const { bucket } = context.machine;
  switch (action.kind) {
    case "idle":
      return;
    case "createRecord":
      await withFailpoints("createRecord:put", () =>
        createClusterRecord(bucket, context.desired.config),
      );
      return;
    case "createVolume":
      return createReplacementVolume(
        context.machine.clients,
        context.desired.config,
        context.facts.self,
      );
    case "formFirst":
      return bootstrapInitialMember(context, action.record);
    case "restore": {
      const joined = await restoreMemberData(context, action.record);
      if (joined === undefined) return undefined;
      return installAndStartEtcd(context, joined, "existing");
    }
    case "rejoin":
      return rejoinAsLearner(context, action.record);
    case "start":
      return startOnExistingData(context, action);
    case "promote":
      return requestPromotion(context);
    case "setAside":
      await publishAgentState({
        state: "starting",
        reason: `setting its data aside: ${action.because}`,
      });
      return setDataDirAside(action.generation, context.facts);
    case "stop":
      logLine(`stopping etcd: ${action.because}`);
      return withFailpoints("mismatch:stop", stopEtcd);
    case "markCorrupt":
      logLine(`this member's keys differ from a majority's: ${action.because}`);
      await markDataCorrupt(action.because);
      // If the bucket is unreachable now, upkeep stores the notice later.
      await publishDivergenceNotices(context.machine, await listDivergedCopies());
      return;
    case "raiseCorrupt": {
      logLine(`raising CORRUPT: ${action.because}`);
      const roster = getRoster(context.desired.config, context.facts.record);
      const addresses = roster.map(({ address }) => address);
      return raiseCorruptAlarm(addresses, action.accused, await readAgentTls());
    }
    case "reportKeys":
      return reportKeyHashes(context, action);
    case "report":
      return publishMemberReport(context, action.record, action.holds);
    case "callRoll":
      return openRollCall(context, action.record);
    case "closeRoll":
      return closeRollCall(context, action.record, action.because);
    case "correctRecord":
      return restoreLastGoodRecord(context, action);
    case "hold":
      await publishAgentState({
        state: "waiting",
        wait: "rollCall",
        reason: `stopping etcd for the roll call of epoch ${action.epoch}`,
      });
      await holdEtcdForRollCall(action.epoch);
      context.processState.wal.forget();
      return noteStopForRestore(context, action.epoch);
    case "attest":
      return publishAttestation(context, action.record);
    case "propose":
      await publishAgentState({
        state: "waiting",
        wait: "rollCall",
        reason: `preparing the data of generation ${action.record.generation + 1}: ${action.source.kind}`,
      });
      await recoverAutomatically(context, action.record, action.source);
      return;
    case "wait":
      return publishAgentState({
        state: "waiting",
        wait: action.name,
        reason: describeWait(action),
      });
    case "refuse":
      return publishAgentState({ state: "refused", reason: action.reason });
  }
}

async function requestPromotion({ desired, facts, status }: ActionContext): Promise<void> {
  if (status === undefined) {
    return;
  }
  const roster = getRoster(desired.config, facts.record);
  const tls = await readAgentTls();
  const reason = await withFailpoints("promote:ask", () =>
    promoteLearner(desired.config, roster, tls, status.id),
  );
  await publishAgentState(
    reason === undefined
      ? { state: "running" }
      : {
          state: "waiting",
          wait: "caughtUp",
          reason: `the learner is not promoted yet: ${reason}`,
        },
  );
}
