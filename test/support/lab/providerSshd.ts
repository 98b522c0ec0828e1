/** Starts SSH servers for tests. */

import { execFileSync, spawn } from "node:child_process";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { once } from "node:events";
import { connect } from "node:net";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { scaleDeadline } from "../deadline.ts";
import { eventually } from "../poll.ts";
import { reservePort } from "../ports.ts";

import { listenOnLoopback } from "../../../lab/providers/shared/listen.ts";
import { empty, type engine, engineGrpc, grpc } from "../../../lab/providers/shared/proto.ts";

/** A real sshd on loopback, and how to log in there. */
export interface Sshd {
  readonly port: number;
  readonly user: string;
  readonly privateKey: string;
  /** `ssh-ed25519 AAAA…` */
  readonly hostKey: string;
  readonly stop: () => void;
}

const binary = "/usr/sbin/sshd";

/**
 * Starts an sshd that accepts these variables beside Debian's own `LANG LC_*`, and this public key
 * beside its own. Its limits are sshd's defaults, unless `settings` has others.
 */
export async function startSshd(
  options: { acceptEnv?: string; publicKey?: string; settings?: string } = {},
): Promise<Sshd> {
  if (!existsSync(binary)) {
    throw new Error(`${binary} is missing: apt-get install openssh-server`);
  }
  const folder = mkdtempSync(join(tmpdir(), "etcd-cluster-sshd-"));
  const file = (name: string) => join(folder, name);
  for (const key of ["host", "user"]) {
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-C", "", "-f", file(key)]);
  }
  appendFileSync(file("user.pub"), options.publicKey ?? "");
  const port = await reservePort();
  writeFileSync(
    file("config"),
    [
      `Port ${port}`,
      "ListenAddress 127.0.0.1",
      `HostKey ${file("host")}`,
      `AuthorizedKeysFile ${file("user.pub")}`,
      "PidFile none",
      "StrictModes no",
      "UsePAM no",
      "PasswordAuthentication no",
      "PermitRootLogin yes",
      `AcceptEnv LANG LC_* ${options.acceptEnv ?? ""}`,
      // bash reads ~/.bashrc in an SSH session, and the host's can print errors or change the PATH.
      `SetEnv HOME=${folder}`,
      options.settings ?? "",
      "Subsystem sftp internal-sftp",
    ].join("\n"),
  );
  if (process.getuid?.() === 0) {
    // Started as root it insists on this folder for its unprivileged child.
    mkdirSync("/run/sshd", { recursive: true, mode: 0o755 });
  }
  const daemon = spawn(binary, ["-D", "-e", "-f", file("config")], { stdio: "ignore" });
  await eventually(
    async () => {
      const socket = connect(port, "127.0.0.1");
      await once(socket, "connect");
      socket.destroy();
    },
    5,
    50,
  );
  return {
    port,
    user: userInfo().username,
    privateKey: readFileSync(file("user"), "utf8"),
    hostKey: readFileSync(file("host.pub"), "utf8").trim(),
    stop: () => {
      daemon.kill();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/**
 * A port whose connections are never answered: the queue of its listener is full and stays full.
 */
export async function openUnresponsivePort(): Promise<{ port: number; stop: () => void }> {
  const program = [
    "import socket, time",
    "listener = socket.socket()",
    "listener.bind(('127.0.0.1', 0))",
    "listener.listen(0)",
    "waiting = [socket.socket() for _ in range(4)]",
    "[one.setblocking(False) for one in waiting]",
    "[one.connect_ex(listener.getsockname()) for one in waiting]",
    "print(listener.getsockname()[1], flush=True)",
    `time.sleep(${scaleDeadline(60)})`,
  ].join("\n");
  const holder = spawn("python3", ["-c", program], { stdio: ["ignore", "pipe", "ignore"] });
  const [line] = (await once(holder.stdout, "data")) as [Buffer];
  return { port: Number(line.toString()), stop: () => holder.kill() };
}

/** What a provider told the engine. */
export interface Logged {
  readonly severity: number;
  readonly message: string;
  readonly ephemeral: boolean;
}

/** An engine that only records messages. */
export async function startEngine(): Promise<{
  address: string;
  logged: Logged[];
  stop: () => void;
}> {
  const logged: Logged[] = [];
  const server = new grpc.Server();
  server.addService(engineGrpc.EngineService, {
    log: (
      call: { request: InstanceType<typeof engine.LogRequest> },
      callback: (error: null, response: InstanceType<typeof empty.Empty>) => void,
    ) => {
      logged.push({
        severity: call.request.getSeverity(),
        message: call.request.getMessage(),
        ephemeral: call.request.getEphemeral(),
      });
      callback(null, new empty.Empty());
    },
  });
  const port = await listenOnLoopback(server);
  return {
    address: `127.0.0.1:${port}`,
    logged,
    stop: () => {
      server.forceShutdown();
    },
  };
}
