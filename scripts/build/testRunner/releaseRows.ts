/** The scenarios of `make test-release`. Every long suite has a row, unless it is a benchmark. */

/** A suite of test/suites.tsv, and the variables that select its scenarios. */
export type ReleaseRow = readonly [suite: string, variables: Readonly<Record<string, string>>];

export const releaseRows: readonly ReleaseRow[] = [
  ["security", {}],
  ["rolls", { ROLL: "refused,taken-back,grow,shrink-refused" }],
  ["faults", { FAULT: "process-leader,data-lost,everything" }],
  ["size", { SIZE: "full-verify" }],
  ["runbooks", { RUNBOOK: "what-happened,revert-a-prefix" }],
  ["examples", { EXAMPLE: "single-node" }],
  ["examples", { EXAMPLE: "patroni" }],
  ["examples", { EXAMPLE: "ha-web-app" }],
  ["projects", { PROJECT: "template,pnpm" }],
  ["clients", { CLIENT: "go" }],
  ["access", { FAULT: "off-and-on" }],
  ["evidence", { FAULT: "frozen", LOAD: "5" }],
  ["restore", { SCENARIO: "going back under a writer" }],
  ["interrupted", { FAULT: "revert" }],
  ["crash", { SCENARIO: "up killed half-way" }],
  // With a fixed seed, a second release would continue the first one's campaign, and play nothing.
  ["campaign", { FAULT: "process", ROUNDS: "1" }],
  ["settings", { SETTING: "maxTxnOps" }],
  ["aging", { SCENARIO: "deleted keys are reverted" }],
  ["logs", { SCENARIO: "crashes as it starts" }],
  ["kernel", { FAULT: "reset" }],
  ["accept", { ACCEPT_KILLS: "0" }],
  ["model", { MODEL_RUNS: "200" }],
  ["etcd", { SEQUENCES: "20" }],
  ["repetitions", {}],
];
