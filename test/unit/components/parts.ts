/** What the tests of the component's parts share. */

import type { EtcdCluster } from "../../../components/index.ts";
import { recordCluster } from "../../support/cluster.ts";
import type { Recording } from "../../support/recordingMocks.ts";

/** The zones of the default cluster. */
export const letters = ["a", "b", "c"];

/** The default cluster, recorded once for each file. */
export let cluster: Recording<EtcdCluster>;
beforeAll(async () => {
  cluster = await recordCluster();
});
