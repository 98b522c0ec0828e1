/** Tests examples/python, with the SDK that Pulumi generates from the package's schema. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ensureCondaPackage } from "../../../lab/toolchain/conda.ts";
import { must, shellBlocks, source } from "../lab/support.ts";
import { example } from "./harness/example.ts";
import type { ExampleStack } from "./harness/stack.ts";

const programFile = "examples/python/__main__.py";

/** Pulumi's language host for Python. A Pulumi that was compiled has none beside it. */
const languageHost = {
  name: "pulumi-sdk-python",
  version: "3.125.0",
  sha256: "7eb2ddff2c79a037aaa7d361311f50c5bb29c3e8bd1b2931f3aa8cf0fe72b552",
};

/**
 * The steps of `pulumi package add` and `pulumi install`. The lab's language host for Node cannot
 * start a plugin, so a script runs the SDK's plugin runner as that would.
 */
async function prepare(stack: ExampleStack): Promise<void> {
  const plugins = join(stack.environment["PULUMI_HOME"] ?? "", "plugins");
  const host = join(await ensureCondaPackage(languageHost, () => undefined), "bin");
  cpSync(host, join(plugins, `language-python-v${languageHost.version}`), { recursive: true });
  const modules = join(dirname(stack.folder), "node_modules");
  const { version } = JSON.parse(source("components/package.json")) as { version: string };
  const launcher = join(
    plugins,
    `resource-etcd-cluster-v${version}`,
    "pulumi-resource-etcd-cluster",
  );
  mkdirSync(dirname(launcher), { recursive: true });
  const runner = `node '${modules}/@pulumi/pulumi/cmd/run-plugin' '${modules}/etcd-cluster'`;
  writeFileSync(launcher, `#!/bin/sh\nexec ${runner} "$@"\n`, { mode: 0o755 });
  await stack.pulumi(["package", "gen-sdk", launcher, "--language=python", "--out=sdks"], 120);
  const place = { cwd: stack.folder, timeoutSeconds: 300 };
  await must("python3", ["-m", "venv", "--without-pip", "venv"], place);
  const packages = ["pip", "--requirement=requirements.txt", "./sdks/python"];
  await must("python3", ["-m", "pip", "--python=venv/bin/python", "install", ...packages], place);
}

/** Writes the example's program with one of its arguments unknown in a preview. */
function writeUnknownArgument({ folder }: ExampleStack, name: string, value: string): void {
  const argument = `    ${name}=etcd.Network("other").vpc_id.apply(lambda _: ${value}),`;
  const program = source(programFile).replace(new RegExp(`^ +${name}=.*$`, "m"), argument);
  writeFileSync(join(folder, "__main__.py"), program);
}

async function assertHandlesUnknownArguments(stack: ExampleStack): Promise<void> {
  writeUnknownArgument(stack, "admin_cidrs", 'config.require_object("adminCidrs")');
  const { stdout } = await stack.pulumi(["preview", "--non-interactive"], 120);
  assert.match(stdout, /warning: adminCidrs is not known yet/);
  writeUnknownArgument(stack, "size", "3");
  const refusal = await stack.refusedPreview();
  assert.match(refusal, /- size: it takes only a plain value/);
  assert.doesNotMatch(refusal, /panic/);
  writeFileSync(join(stack.folder, "__main__.py"), source(programFile));
}

example(
  "python",
  async (stack) => {
    const { stdout } = await stack.shell(
      shellBlocks(source("examples/python/README.md")).join("\n"),
    );
    assert.match(stdout, /^OK\ngreeting\nhello$/);
    const { app, endpoints } = await stack.outputs();
    const connection = app as { certificate: string; endpoints: string[] };
    assert.match(new X509Certificate(connection.certificate).subject, /^CN=app$/m);
    assert.deepEqual([connection.endpoints.length, connection.endpoints], [3, endpoints]);
    assert.equal((await stack.pulumi(["stack", "output", "app"])).stdout, "[secret]");

    // Wrong arguments, and the guards of a running cluster, reach a Python program's user too.
    await stack.set("size", "4");
    assert.match(await stack.refusedPreview(), /an even size tolerates no more failures/);
    await stack.pulumi(["config", "rm", "size"]);
    await stack.set("volumeSizeGiB", "10");
    assert.match(await stack.refusedPreview(), /the volumes have 20 GiB/);
    await stack.pulumi(["config", "rm", "volumeSizeGiB"]);
    await assertHandlesUnknownArguments(stack);
  },
  { prepare },
);
