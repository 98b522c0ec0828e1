// Runs on the operator's computer, beside the program of `etcdctl lock`, and ends that program and
// its children. It is a process of its own, so that it acts even if the command is killed or
// stopped. Input lines: `pid N`; `until TIME`, when to end the program; `done CODE`, when it has
// ended by itself, to wait for its children; `end CODE REASON`, to end whatever still runs. The
// code is printed, which unlocks, only if all has ended under the lock. Descriptor 3 is the marker
// file, which the program and its children inherit too.
const { execFileSync } = require("child_process");
const fs = require("fs");
const { setTimeout: sleep } = require("timers/promises");
const [name, key, markerDescriptor, graceMs] = process.argv.slice(1);
const doomed = new Set();
/** The program's process id. */
let program;
let hasLock = () => true;
/** The command's session, once the program has ended by itself. Daemons are outside it. */
let awaitedSession;

function readProcessFile(pid, file) {
  try {
    return fs.readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

const readStatFields = (pid) => readProcessFile(pid, "stat").split(") ").at(-1).split(" ");
const readStartTime = (pid) => Number(readStatFields(pid)[19]);

/** Returns rows of process id, state, parent's id, and session (outside Linux, process group). */
function listProcesses() {
  if (process.platform === "linux") {
    const pids = fs.readdirSync("/proc").filter((entry) => /^\d+$/.test(entry));
    return pids.map((pid) => {
      const [state, parent, , session] = readStatFields(pid);
      return [pid, state, parent, session];
    });
  }
  try {
    const columns = ["pid=", "state=", "ppid=", "pgid="].flatMap((column) => ["-o", column]);
    const table = execFileSync("ps", ["-A", ...columns], { stdio: "pipe" });
    return `${table}`.split("\n").map((row) => row.trim().split(/\s+/));
  } catch {
    return [...doomed].filter((pid) => sendSignal(pid, 0)).map((pid) => [pid, "R"]);
  }
}

/** A daemon, such as ssh's shared connection, may outlive a program that has ended by itself. */
function isSparedDaemon([, , , session]) {
  return awaitedSession !== undefined && session !== undefined && session !== awaitedSession;
}

/** Leaves out spared daemons, so that they are neither awaited nor ended. */
function listLiving() {
  const living = listProcesses().filter(([, state]) => state && !state.startsWith("Z"));
  return living.filter((row) => !isSparedDaemon(row));
}

function readDescriptorTarget(pid, descriptor) {
  try {
    return fs.readlinkSync(`/proc/${pid}/fd/${descriptor}`);
  } catch {
    return undefined;
  }
}

function hasMarkerFile(pid) {
  const marker = readDescriptorTarget(process.pid, 3);
  return marker !== undefined && readDescriptorTarget(pid, markerDescriptor) === marker;
}

function hasLockKey(pid) {
  return readProcessFile(pid, "environ").split("\0").includes(`ETCD_LOCK_KEY=${key}`);
}

/** The program shares the terminal's process group, so its children have to be searched for. */
function followChildren(living) {
  for (const pid of doomed) if (!living.some(([each]) => each === pid)) doomed.delete(pid);
  for (let known = 0; known < doomed.size;) {
    known = doomed.size;
    for (const [pid, , parent] of living) if (doomed.has(parent)) doomed.add(pid);
  }
}

/**
 * A child whose parent has exited is recognised by the marker file or by the lock's key. Neither is
 * enough alone: Python and Node close descriptors for their children, and `env -i` or a new process
 * title wipes the environment.
 */
function updateDoomed() {
  const living = listLiving();
  const guardStartTime = readStartTime(process.pid);
  for (const [pid] of living) {
    // If the member runs on this computer, hold-lock.py has the key too, but it is older.
    const isCandidate = pid !== `${process.pid}` && readStartTime(pid) >= guardStartTime;
    if (isCandidate && (hasMarkerFile(pid) || hasLockKey(pid))) doomed.add(pid);
  }
  followChildren(living);
}

function sendSignal(pid, signal) {
  try {
    return process.kill(Number(pid), signal);
  } catch {
    return false;
  }
}

function exitAndUnlock(code) {
  try {
    fs.writeSync(1, code);
  } finally {
    // The write fails if the command was killed meanwhile.
    process.exit(0);
  }
}

/** Exits with 0 if all have ended, and then unlocks if there is a code. */
function endProgram(reason, code) {
  const pause = new Int32Array(new SharedArrayBuffer(4));
  const killAt = performance.now() + Number(graceMs);
  updateDoomed();
  if (reason !== undefined && doomed.size > 0) {
    const subject = doomed.has(program) ? name : `the children of ${name}`;
    process.stderr.write(`ending ${subject}, because ${reason}\n`);
  }
  for (const signal of ["SIGTERM", "SIGCONT"]) for (const pid of doomed) sendSignal(pid, signal);
  while (doomed.size > 0 && performance.now() < killAt + 2000) {
    if (performance.now() > killAt) for (const pid of doomed) sendSignal(pid, "SIGKILL");
    Atomics.wait(pause, 0, 0, 100);
    updateDoomed();
  }
  if (doomed.size === 0 && code !== undefined) exitAndUnlock(code);
  process.exit(doomed.size === 0 ? 0 : 1);
}

/** Plain etcdctl lets the children of a program that has ended finish their work too. */
async function awaitChildren(code) {
  awaitedSession = listProcesses().find(([pid]) => pid === `${process.ppid}`)?.[3];
  for (let round = 0; ; round += 1) {
    updateDoomed();
    const children = [...doomed];
    if (children.length === 0) exitAndUnlock(code);
    if (round === 4) {
      const notice = `${name} has ended, and the lock is held until its children have too`;
      process.stderr.write(`${notice}: ${children.join(", ")}. Ctrl-C ends them\n`);
    }
    await sleep(250);
  }
}

process.stderr.on("error", () => undefined);
process.on("SIGTERM", () => undefined);
require("readline")
  .createInterface({ input: process.stdin })
  .on("close", () => endProgram("the command that held its lock was killed"))
  .on("line", (line) => {
    const [word, value, ...reason] = line.split(" ");
    if (word === "done") void awaitChildren(value);
    if (word === "end") endProgram(reason.join(" "), value);
    if (word === "pid") {
      program = value;
      doomed.add(program);
    }
    if (word !== "until") return;
    // The monotonic clock stands still while the computer sleeps, and the other may be set back.
    const monotonicEnd = performance.now() + Number(value) - Date.now();
    hasLock = () => Date.now() < Number(value) && performance.now() < monotonicEnd;
    if (!hasLock()) endProgram();
  });
setInterval(() => hasLock() || endProgram(), 100);
// A child with neither the marker file nor the lock's key can be found only while its parent lives.
setInterval(() => followChildren(listLiving()), 500);
