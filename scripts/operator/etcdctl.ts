/** Entry point of the command `etcdctl`. */

import { etcdctl } from "../cli/commands/etcdctl.ts";
import { main } from "../cli/terminal/errors.ts";

await main("etcdctl", etcdctl);
