// The import rules between folders, checked by dependency-cruiser (`npm run structure`).

/** Builds rules that let each folder import only the folders listed after it. */
function buildLayerRules(base, folders) {
  return folders.slice(1).map((folder, above) => ({
    name: `order-of-${base.replace("/", "-")}`,
    comment: `In ${base}, imports go one way: ${folders.join(" -> ")}.`,
    severity: "error",
    from: { path: `^${base}/${folder}` },
    to: { path: folders.slice(0, above + 1).map((each) => `^${base}/${each}`) },
  }));
}

/**
 * Type-only imports count too, because a reader has to know the types. A rule's comment is printed
 * when the rule is broken.
 */
export default {
  forbidden: [
    ...buildLayerRules("components", [
      "provider.ts",
      "index.ts",
      "mocks.ts",
      "etcdCluster.ts",
      "parts/",
      "assembly/",
      "resources/",
      "guards/",
      "artifacts/",
      "engine/",
      "parsedArgs.ts",
      "etcdClusterArgs.ts",
      "plan/",
      "contract/",
    ]),
    ...buildLayerRules("components/contract", [
      "api/",
      "stored/",
      "access/",
      "names/",
      "limits/",
      "util/",
    ]),
    ...buildLayerRules("scripts/cli", [
      "main/",
      "run/",
      "commands/",
      "recovery/",
      "revert/",
      "notes/",
      "migration/",
      "stateRepair/",
      "status/",
      "remote/",
      "aws/",
      "stack/",
      "terminal/",
    ]),
    {
      name: "commands-stand-alone",
      comment:
        "Only an entry point imports a command. Move what two commands need into one of the other folders of scripts/cli.",
      severity: "error",
      from: { pathNot: "^scripts/cli/main/" },
      to: { path: "^scripts/cli/commands/" },
    },
    {
      name: "commands-know-the-contract-only",
      comment:
        "The operator's commands work on clusters of other releases, so they rely only on components/contract. `policy` works on no cluster: it describes this release's program.",
      severity: "error",
      from: { path: "^scripts/cli/", pathNot: "^scripts/cli/commands/policy\\.ts$" },
      to: { path: ["^components/(?!contract/)", "^scripts/agent/"] },
    },
    {
      name: "no-circle-between-folders",
      comment:
        "Two folders import each other. Move the shared definition to the lower of the two, or to a folder below both.",
      severity: "error",
      scope: "folder",
      from: {},
      to: { circular: true },
    },
    {
      name: "no-circle-between-files",
      comment: "Move what both files need to a third one.",
      severity: "error",
      from: {},
      to: { circular: true },
    },
    {
      name: "decisions-are-pure",
      comment:
        "Decisions are pure functions that take facts as arguments. They may import documents, other decisions and the contract, but no adapter and nothing with side effects.",
      severity: "error",
      from: { path: "^scripts/agent/(decisions|cluster)/" },
      to: {
        pathNot: [
          "^scripts/agent/(decisions|cluster)/",
          "^components/contract/",
          "(^|/)node_modules/zod/",
          "^(node:)?(crypto|util)$",
        ],
      },
    },
    {
      name: "adapters-know-no-user",
      comment:
        "An adapter takes and returns plain values. It may import the documents of scripts/agent/cluster, but not its callers.",
      severity: "error",
      from: { path: "^scripts/agent/adapters/" },
      to: { path: "^scripts/agent/(?!adapters/|cluster/)" },
    },
    {
      name: "aws-sdk-is-loaded-when-used",
      comment:
        "A member's agent stays in memory for as long as its machine lives, and EC2's client alone takes 55 MiB. Import adapters/aws/sdk/*.ts by `await import()`, and only types from the SDK itself.",
      severity: "error",
      from: { path: "^scripts/agent/", pathNot: "^scripts/agent/adapters/aws/sdk/" },
      to: {
        path: ["^scripts/agent/adapters/aws/sdk/", "node_modules/@(aws-sdk|smithy)/"],
        dynamic: false,
        dependencyTypesNot: ["type-only"],
      },
    },
    {
      name: "agent-knows-the-contract-only",
      comment:
        "The agent may import only components/contract, the definitions that it shares with the component and with older agents.",
      severity: "error",
      from: { path: "^scripts/agent/" },
      to: { path: ["^components/(?!contract/)", "^lab/", "^scripts/(?!agent/)"] },
    },
    {
      name: "contract-stands-alone",
      comment: "components/contract is read by the component and by agents, and imports neither.",
      severity: "error",
      from: { path: "^components/contract/" },
      to: {
        pathNot: [
          "^components/contract/",
          "(^|/)node_modules/zod/",
          "^(node:)?(crypto|timers/promises)$",
        ],
      },
    },
    {
      name: "plan-is-pure",
      comment: "components/plan has functions without Pulumi, so that tests need no engine.",
      severity: "error",
      from: { path: "^components/plan/" },
      to: {
        pathNot: [
          "^components/(plan|contract)/",
          "(^|/)node_modules/zod/",
          "(^|/)node_modules/ipaddr\\.js/",
          "^(node:)?(crypto|fs|path)$",
        ],
      },
    },
    {
      name: "aws-package-is-loaded-in-parts",
      comment:
        "All of @pulumi/aws takes a third of a second to load, at every `pulumi` and in every unit test. components/engine/aws.ts has the parts that are used.",
      severity: "error",
      from: { path: "^components/", pathNot: "^components/engine/aws\\.ts$" },
      to: { path: "node_modules/@pulumi/aws/" },
    },
    {
      name: "users-machines-know-no-lab",
      comment: "Code that users run against AWS must work without the lab and the tests.",
      severity: "error",
      from: { path: "^scripts/(cli|accept)/" },
      to: { path: ["^lab/", "^test/"] },
    },
    {
      name: "lab-knows-no-agent",
      comment:
        "The lab stands in for AWS, so it sees machines only through their API calls. It shares only the IPv4 arithmetic and the default etcd version.",
      severity: "error",
      from: { path: "^lab/" },
      to: {
        path: ["^scripts/agent/", "^components/"],
        pathNot: "^components/(plan/network/ipv4|contract/limits/etcdVersions)\\.ts$",
      },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: { path: "(^|/)dist/" },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.json" },
  },
};
