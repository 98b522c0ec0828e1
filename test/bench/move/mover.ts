/** Does what `migrate in --switch --revisions-go-back` does, between two endpoints, and prints its figures. */

import { Etcd } from "../../../scripts/cli/migration/etcd.ts";
import { destinationOf, originOf } from "../../../scripts/cli/migration/facts.ts";
import { move, prove } from "../../../scripts/cli/migration/move.ts";
import { mustHaveNone, problemsOf } from "../../../scripts/cli/migration/problems.ts";

const end = (url = ""): Etcd => new Etcd({ endpoints: [url] }, new AbortController().signal);
const [from, to] = [end(process.argv[2]), end(process.argv[3])];
const report = { now: () => undefined, say: console.error };

const began = performance.now();
const origin = await originOf(from, report);
const destination = await destinationOf(to, origin.contents?.largest.bytes ?? 0);
mustHaveNone(problemsOf(origin, destination, "lowerAsAsked"));
const request = { from, to, isWanted: () => true, report };
const moved = await move(request);
const { keys } = await prove(request, moved);
const seconds = (performance.now() - began) / 1000;
const peakMiB = Math.round(process.resourceUsage().maxRSS / 1024);
console.log(JSON.stringify({ seconds, stopMilliseconds: moved.stopMilliseconds, keys, peakMiB }));
from.close();
to.close();
