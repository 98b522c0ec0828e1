/** What the real engine prints and creates when a program refuses, with both Pulumi SDKs. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";

import manifest from "../../../package.json" with { type: "json" };
import { RealEngine } from "../../support/lab/realEngine.ts";
import { createSdkProject, sdks } from "../../support/lab/sdkProjects.ts";
import { beforeRelease } from "../../support/repetitions.ts";

const program = `
import { writeFileSync } from "node:fs";
import { local } from "@pulumi/command";
import { InputPropertiesError } from "@pulumi/pulumi";
import { PrivateKey } from "@pulumi/tls";
import { abortOnProblems, abortProgram, markAsRunError } from "./components/engine/refusal";

const { REFUSAL } = process.env;
const message = "the change is refused";
if (REFUSAL === "at once") {
  const errors = [{ propertyPath: "size", reason: "it is even" }];
  throw markAsRunError(new InputPropertiesError({ message, errors }));
}
const checked = new PrivateKey("key", { algorithm: "ED25519" }).id.apply(() =>
  REFUSAL === "later" ? abortProgram(message) : abortOnProblems([]));
const args = { create: "touch created", addPreviousOutputInEnv: false };
new local.Command("by-input", { ...args, dir: checked.apply(() => ".") });
new local.Command("by-option", args, { dependsOn: checked.apply(() => []) });

const loaded = Object.keys(require.cache).filter((file) => file.endsWith("/runtime/settings.js"));
writeFileSync("sdks", loaded.map((file) => require(file + "/../../package.json").version).join());
`;

const versions = {
  newest: manifest.devDependencies["@pulumi/pulumi"],
  oldest: manifest.peerDependencies["@pulumi/pulumi"].replace("^", ""),
};

// The program calls no AWS API.
const engine = await RealEngine.create("");
after(() => {
  engine.remove();
});

for (const sdk of sdks) {
  // The other files' refusals use the newest SDK.
  void describe(`with the ${sdk} SDK`, sdk === "oldest" ? {} : beforeRelease, () => {
    let project: string;
    before(async () => {
      project = await createSdkProject(engine, sdk, program);
    });
    const up = (REFUSAL: string) =>
      engine.pulumi(project, ["up", "--yes", "--skip-preview"], { REFUSAL, STACK_TRACES: "1" });

    for (const when of ["at once", "later"]) {
      void test(`a refusal ${when} prints only its message, and runs no command`, async () => {
        const { failed, said } = await up(when);
        const diagnostics = /^Diagnostics:\n.*\n((?: .*\n|\n)*)/m.exec(said)?.[1];
        assert.equal(diagnostics?.trim(), "error: the change is refused", said);
        assert.equal(failed, true);
        assert.equal(existsSync(join(project, "created")), false);
      });
    }

    void test("without problems the commands run, and only that SDK is loaded", async () => {
      const { failed, said } = await up("none");
      assert.equal(failed, false, said);
      assert.equal(existsSync(join(project, "created")), true);
      assert.equal(readFileSync(join(project, "sdks"), "utf8"), versions[sdk]);
    });
  });
}
