/** Wires up the lab's AWS API. */

import { EC2 } from "@aws-sdk/client-ec2";
import { createDefaultAccount, type EmulatedAccountSettings } from "./account.ts";
import type { MetricDataStore } from "./alarmEvaluation.ts";
import { createAutoScalingRules } from "./autoscaling/api.ts";
import { AutoScalingEngine } from "./autoscaling/engine.ts";
import type { ScalingGroup } from "./autoscaling/model.ts";
import type { AwsApiCall } from "./call.ts";
import { ApiCallLog } from "./callLog.ts";
import { AwsCredentialStore } from "./credentials.ts";
import { AwsApiFrontend } from "./front.ts";
import { IamAuthorizer } from "./iam/authorize.ts";
import { IamPropagationTracker } from "./iam/propagation.ts";
import { IamPolicyCache } from "./iam/policies.ts";
import type { MotoServer } from "./moto.ts";
import { AwsApiModelLoader } from "./apiModels/model.ts";
import { MotoClients } from "./motoClients.ts";
import { RegionOutageEmulator } from "./regionOutage.ts";
import { S3ReplicationEmulator } from "./replication.ts";
import { createAlarmStateRules, createMetricStores } from "./rules/alarmStates.ts";
import { createConsoleOutputRules } from "./rules/console.ts";
import { statelessApiRules } from "./rules/index.ts";
import { createObjectApiRules } from "./rules/objects.ts";
import { createAssumeRoleRules } from "./rules/sts.ts";
import { createReplicationApiRules } from "./rules/replication.ts";
import { createTargetGroupRules } from "./rules/targets.ts";
import { loadMeasuredDelays } from "./measuredDelays.ts";
import { ApiFaultInjector } from "./weather.ts";

/** The lab's AWS API and its Auto Scaling engine, wired up but not yet listening. */
export interface AwsEmulator {
  readonly front: AwsApiFrontend;
  readonly engine: AutoScalingEngine;
  readonly credentials: AwsCredentialStore;
  readonly calls: ApiCallLog;
  readonly clients: MotoClients;
  readonly weather: ApiFaultInjector;
  readonly regions: RegionOutageEmulator;
  /** The account's quotas and offerings; changes take effect with the next call. */
  readonly account: EmulatedAccountSettings;
  /** The data points on which a region's alarms are evaluated. */
  readonly getMetricStore: (region: string) => MetricDataStore;
}

export interface AwsEmulatorOptions {
  readonly moto: MotoServer;
  /** The lab's home region. */
  readonly region: string;
  /** The path of botocore's `data` folder, which holds AWS's API models. */
  readonly models: string;
  /** The API's future URL, which the Auto Scaling engine calls like any other client. */
  readonly endpoint: string;
  readonly callFile?: string;
  readonly saveGroups?: (groups: readonly ScalingGroup[]) => void;
  readonly changed?: (call: AwsApiCall) => void;
  readonly targetHealth?: (targetGroupArn: string) => Readonly<Record<string, string>> | undefined;
  readonly readConsoleOutput?: (instanceId: string) => Promise<string>;
  readonly log: (line: string) => void;
}

export function createAwsEmulator(options: AwsEmulatorOptions): AwsEmulator {
  const { moto, log } = options;
  const clients = new MotoClients(moto.port);
  const credentials = new AwsCredentialStore();
  const calls = new ApiCallLog(options.callFile);
  const own = credentials.mint({ kind: "service", name: "autoscaling.amazonaws.com" });
  const ec2ByRegion = new Map<string, EC2>();
  const account = createDefaultAccount();
  const engine = new AutoScalingEngine({
    account,
    ec2: (region) => {
      const known = ec2ByRegion.get(region);
      if (known !== undefined) return known;
      const made = new EC2({
        endpoint: options.endpoint,
        region,
        credentials: own,
        maxAttempts: 1,
      });
      ec2ByRegion.set(region, made);
      return made;
    },
    save: options.saveGroups ?? (() => undefined),
    log,
  });
  const policies = new IamPolicyCache(clients);
  const authorizer = new IamAuthorizer(
    {
      clients,
      policies,
      group: (region, id) => engine.findByInstance(region, id) ?? engine.find(region, id),
    },
    account,
  );
  const weather = new ApiFaultInjector(Date.now, loadMeasuredDelays());
  const regions = new RegionOutageEmulator(options.region, clients);
  const propagation = new IamPropagationTracker();
  const replication = new S3ReplicationEmulator({ clients, policies, authorizer, weather, log });
  const getMetricStore = createMetricStores();
  const front = new AwsApiFrontend({
    moto,
    credentials,
    calls,
    models: new AwsApiModelLoader(options.models),
    rules: {
      ...statelessApiRules,
      ...createAssumeRoleRules(credentials),
      ...createAutoScalingRules(engine),
      ...createAlarmStateRules(getMetricStore),
      ...createTargetGroupRules(),
      ...createObjectApiRules(),
      ...createConsoleOutputRules(options.readConsoleOutput ?? (() => Promise.resolve(""))),
      ...createReplicationApiRules(replication),
    },
    context: {
      clients,
      account,
      policies,
      propagation,
      targetHealth: options.targetHealth ?? (() => undefined),
    },
    authorizer,
    weather,
    regions,
    onWrite: (call) => {
      propagation.recordWrite(call);
      if (call.service === "iam" || call.service === "kms" || /Bucket/.test(call.operation)) {
        policies.clear();
      }
      options.changed?.(call);
    },
    onStored: (call, response) => {
      replication.enqueue(call, response);
    },
    log,
  });
  return { front, engine, credentials, calls, clients, account, weather, regions, getMetricStore };
}
