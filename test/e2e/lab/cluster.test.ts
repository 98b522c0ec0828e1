/**
 * Tests a cluster in the lab as a person runs it: the README's commands from `make up` to
 * `make down`, with a day of the cluster between them. The tests share one cluster and build on
 * each other, in this order.
 */

import { after, before } from "node:test";
import { alarmsTests } from "./cluster/alarms.ts";
import { clientsTests } from "./cluster/clients.ts";
import { downTests } from "./cluster/down.ts";
import { healingTests } from "./cluster/healing.ts";
import { isolationTests } from "./cluster/isolation.ts";
import { longSuitesTests } from "./cluster/longSuites.ts";
import { movesTests } from "./cluster/moves.ts";
import { secretsTests } from "./cluster/secrets.ts";
import { upTests } from "./cluster/up.ts";
import { make, uninterrupted } from "./support.ts";

before(async () => {
  Object.assign(process.env, uninterrupted);
  await make("down");
});

after(async () => {
  await make("down");
});

upTests();
clientsTests();
isolationTests();
alarmsTests();
movesTests();
healingTests();
secretsTests();
longSuitesTests();
downTests();
