/** The executable that Pulumi starts as its plugin `tls`. Its first argument is the Terraform provider's installation. */
import { main } from "../shared/main.ts";
import { bridge } from "../terraform/bridge.ts";
import { tls } from "./definition.ts";

await main(bridge(tls, process.argv[2] ?? ""));
