/**
 * Adds the alarms' argument `warmUpConfiguration`, which `@pulumi/aws` has and the lab's older
 * terraform-provider-aws lacks. Delete this file once the pinned provider knows the argument.
 */

import type { PutMetricAlarmInput, WarmUpConfiguration } from "@aws-sdk/client-cloudwatch";

import { diffInputs } from "../shared/diff.ts";
import type { LabProvider } from "../shared/provider.ts";
import { unwrapSecretsInMap, type PropertyMap } from "../shared/value.ts";
import { awsProviderDefinition } from "./definition.ts";

const metricAlarmType = "aws:cloudwatch/metricAlarm:MetricAlarm";

function splitWarmUp({ warmUpConfiguration, ...others }: PropertyMap): {
  warmUp: PropertyMap;
  others: PropertyMap;
} {
  return { warmUp: warmUpConfiguration ? { warmUpConfiguration } : {}, others };
}

/** Puts an existing alarm again, with its warm-up. The lab's API checks that against AWS's model. */
async function putAlarmWarmUp(outputs: PropertyMap): Promise<void> {
  const { name, region, warmUpConfiguration } = unwrapSecretsInMap(outputs) as {
    name: string;
    region: string;
    warmUpConfiguration?: {
      warmUpPeriodDurationInMinutes?: number;
      onlyStartEvaluatingAfterWarmUpPeriodEnds?: boolean;
    };
  };
  const warmUp: WarmUpConfiguration | undefined = warmUpConfiguration && {
    WarmUpPeriodDurationInMinutes: warmUpConfiguration.warmUpPeriodDurationInMinutes,
    OnlyStartEvaluatingAfterWarmUpPeriodEnds:
      warmUpConfiguration.onlyStartEvaluatingAfterWarmUpPeriodEnds,
  };
  const { CloudWatch } = await import("@aws-sdk/client-cloudwatch");
  const { environment, settings } = awsProviderDefinition.launch({ region });
  const client = new CloudWatch({
    region,
    endpoint: environment["AWS_ENDPOINT_URL"] ?? "",
    maxAttempts: Number(settings["maxRetries"]),
    credentials: {
      accessKeyId: environment["AWS_ACCESS_KEY_ID"] ?? "",
      secretAccessKey: environment["AWS_SECRET_ACCESS_KEY"] ?? "",
      sessionToken: environment["AWS_SESSION_TOKEN"] ?? "",
    },
  });
  const { MetricAlarms = [] } = await client.describeAlarms({ AlarmNames: [name] });
  const alarm = MetricAlarms[0] as PutMetricAlarmInput;
  await client.putMetricAlarm({ ...alarm, WarmUpConfiguration: warmUp });
}

/** The bridge refuses an unknown argument only in `check`; its other calls leave it out. */
export function addAlarmWarmUp(bridge: LabProvider): LabProvider {
  return {
    ...bridge,
    async check(context, olds, news, seed) {
      if (context.type !== metricAlarmType) return bridge.check(context, olds, news, seed);
      const { warmUp, others } = splitWarmUp(news);
      const { inputs, problems } = await bridge.check(context, olds, others, seed);
      return { inputs: { ...inputs, ...warmUp }, problems };
    },
    async diff(context, stored, wanted) {
      const diff = await bridge.diff(context, stored, wanted);
      const own = diffInputs(
        {},
        splitWarmUp(stored.inputs).warmUp,
        splitWarmUp(wanted.inputs).warmUp,
      );
      return own.length === 0
        ? diff
        : { ...diff, changed: true, changes: [...diff.changes, ...own] };
    },
    async create(context, inputs, preview) {
      const created = await bridge.create(context, inputs, preview);
      if (!preview && inputs["warmUpConfiguration"])
        await putAlarmWarmUp({ ...created.outputs, ...splitWarmUp(inputs).warmUp });
      return created;
    },
    async update(context, stored, wanted, preview) {
      const outputs = await bridge.update(context, stored, wanted, preview);
      if (!preview && [stored, wanted].some(({ inputs }) => inputs["warmUpConfiguration"]))
        await putAlarmWarmUp({ ...outputs, ...splitWarmUp(wanted.inputs).warmUp });
      return outputs;
    },
  };
}
