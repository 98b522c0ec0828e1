/** Entry point of the lab's `aws` plugin. The first argument is the Terraform provider's folder. */
import { runProviderPlugin } from "../shared/main.ts";
import { bridgeTerraformProvider } from "../terraform/bridge.ts";
import { addAlarmWarmUp } from "./alarmWarmUp.ts";
import { awsProviderDefinition } from "./definition.ts";

const bridge = bridgeTerraformProvider(awsProviderDefinition, process.argv[2] ?? "");
await runProviderPlugin(addAlarmWarmUp(bridge));
