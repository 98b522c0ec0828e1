// Pulumi.yaml preloads this file. Where Node strips types itself (22.18 and later), it keeps Pulumi
// from loading ts-node for this checkout's program, which takes two seconds of every run.
const isThisProgram = process.cwd() === require("node:path").join(__dirname, "../..");
if (isThisProgram && process.features.typescript) delete process.env.PULUMI_NODEJS_TYPESCRIPT;
