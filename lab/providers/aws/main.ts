/** The executable that Pulumi starts as its plugin `aws`. Its first argument is the Terraform provider's installation. */
import { main } from "../shared/main.ts";
import { bridge } from "../terraform/bridge.ts";
import { aws } from "./definition.ts";

await main(bridge(aws, process.argv[2] ?? ""));
