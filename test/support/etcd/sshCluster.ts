/**
 * Three etcds behind a real sshd with the members' ClientAlive settings, for `etcd-cluster etcdctl`.
 * Each run has a link of its own. Stand-ins: `pulumi` and `df`. Left out: sudo and the bastion.
 */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import * as paths from "../../../components/contract/names/machinePaths.ts";
import { quoteShellWords } from "../../../scripts/cli/terminal/shellWords.ts";
import { createTestCa } from "../agent/testCertificates.ts";
import { startSshd } from "../lab/providerSshd.ts";
import { NetworkLink } from "../networkLink.ts";
import { buildStateWithOutputs, outputs } from "../operatorStack.ts";
import { until } from "../poll.ts";
import { shippedCommand } from "../shippedCommand.ts";
import { allocateAddress } from "./addresses.ts";
import type { Member } from "./etcdProcesses.ts";
import { Ends, noFsyncFlag } from "./moveEnds.ts";
import { prepareTlsListener } from "./tlsFlags.ts";

/**
 * Runs a login's command with the machine's paths replaced, and logs it in `logins`, as sudo would.
 * While the file `no-variables` exists, it drops the command's variables.
 */
const buildLoginProgram = (folder: string, places: object): string => `#!/usr/bin/env python3
import base64, json, os
def relocate(packed):
    text = base64.urlsafe_b64decode(packed + "==").decode()
    for old, new in ${JSON.stringify(places)}.items(): text = text.replace(old, new)
    return text
print(os.environ["SSH_ORIGINAL_COMMAND"], file=open("${folder}/logins", "a"), flush=True)
command = relocate(os.environ.pop("LC_ETCD_COMMAND_0"))
if not os.path.exists("${folder}/no-variables"):
    os.environ["LC_ETCD_COMMAND_0"] = base64.urlsafe_b64encode(command.encode()).decode()
words = json.loads(relocate(os.environ["SSH_ORIGINAL_COMMAND"].split()[-1]))
os.environ["PATH"] = "${folder}:${process.env["PATH"] ?? ""}"
os.execvp(words[0], words)
`;

/** Logs each defragmentation in `defrags`, and holds it up while the file `hold` exists. */
const buildEtcdctlWrapper = (folder: string, programs: string): string => `#!/bin/sh
case "$*" in *" defrag")
  endpoint=$(echo "$*" | sed 's/.*--endpoints=//; s/ .*//')
  echo "begin $endpoint" >> ${folder}/defrags
  while [ -e ${folder}/hold ]; do sleep 0.1; done
  ${programs}/etcdctl "$@"; code=$?
  echo "end $endpoint" >> ${folder}/defrags
  exit $code
esac
exec ${programs}/etcdctl "$@"
`;

export async function startSshCluster() {
  const ends = new Ends();
  const { folder } = ends;
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o700 });
    return join(folder, name);
  };
  const processes = await ends.processes();
  const members = ["m1", "m2", "m3"].map((name) => processes.member(name));
  const addresses = members.map(() => allocateAddress());
  const authority = await createTestCa("both");
  const [server, ca] = [await authority.sign("m1", addresses), authority.certificate];
  const operator = await authority.sign("operator", []);
  for (const [at, member] of members.entries()) {
    const listener = prepareTlsListener(member, { address: addresses[at] as string, server, ca });
    processes.start(member, members, "new", [noFsyncFlag, "--bcrypt-cost=4", ...listener]);
  }
  for (const member of members) await processes.serving(member);

  const [volume, backupLock] = [join(folder, "volume"), join(folder, "backup.lock")];
  mkdirSync(volume);
  write("df", "#!/bin/sh\necho 9000000 12000000\n");
  write("etcdctl", buildEtcdctlWrapper(folder, processes.programs));
  const places = {
    [paths.getEtcdInstallDir("current")]: folder,
    [paths.pkiFiles.clientCa]: write("ca.crt", ca),
    [paths.dataVolumeMountPoint]: volume,
    [paths.backupLockPath]: backupLock,
  };
  const source = join(import.meta.dirname, "../../../scripts/agent/adapters/machine/sshd.ts");
  const clientAlive = readFileSync(source, "utf8").match(/^ClientAlive.*$/gm) ?? [];
  const login = write("login", buildLoginProgram(folder, places));
  const sshd = await startSshd({ settings: [...clientAlive, `ForceCommand ${login}`].join("\n") });
  const stack = {
    ...outputs,
    bastionHost: "",
    bastionHostKey: "",
    members: members.map(({ name }, at) => ({
      ...outputs.members[0],
      name,
      address: addresses[at],
    })),
    memberHostKeys: Object.fromEntries(members.map(({ name }) => [name, sshd.hostKey])),
    sshPrivateKey: sshd.privateKey,
    caCertificate: ca,
    clientCertificate: operator.certificate,
    clientKey: operator.key,
  };
  const state = write("state", JSON.stringify(buildStateWithOutputs(stack)));
  write("pulumi", `#!/bin/sh\ncat ${state}\n`);
  const sshOptions = `-oHostName=127.0.0.1 -p "$LINK_PORT" -l ${sshd.user}`;
  write("ssh", `#!/bin/sh\nexec /usr/bin/ssh ${sshOptions} "$@"\n`);

  return {
    folder,
    volume,
    backupLock,
    processes,
    members,
    write,
    endpoints: addresses.map((address) => `https://${address}:2379`),
    /** Runs plain etcdctl. */
    etcdctl: (...args: string[]) => processes.etcdctl(members[0] as Member, ...args),
    /** Starts `etcd-cluster etcdctl`, as the leader of a process group. */
    async start(
      args: readonly string[],
      { input = "", downMbit = Infinity, env = {}, hasTerminal = false } = {},
    ) {
      const link = ends.closing(new NetworkLink({ rttMs: 0, downMbit }));
      const port = await link.forwardPort({ host: "127.0.0.1", port: sshd.port });
      const words = [process.execPath, "--no-warnings", shippedCommand, "etcdctl", ...args];
      const [file = "", ...rest] = hasTerminal
        ? ["script", "-qec", quoteShellWords(words), "/dev/null"]
        : words;
      const child = execa(file, rest, {
        cwd: folder,
        reject: false,
        detached: true,
        ...(hasTerminal ? {} : { input }),
        env: {
          AWS_EC2_METADATA_DISABLED: "true",
          AWS_ENDPOINT_URL: "http://127.0.0.1:1",
          AWS_MAX_ATTEMPTS: "1",
          LINK_PORT: String(port),
          PATH: `${folder}:${process.env["PATH"] ?? ""}`,
          ...env,
        },
      });
      ends.closing({ close: () => child.kill("SIGKILL") });
      let printed = "";
      for (const stream of [child.stdout, child.stderr])
        stream.on("data", (chunk: Buffer) => (printed += chunk.toString()));
      const waitForText = (text: string) =>
        until(`it prints ${text}`, () => printed.includes(text), 30);
      return { child, link, waitForText };
    },
    async stop(): Promise<void> {
      sshd.stop();
      await ends.end();
    },
  };
}
