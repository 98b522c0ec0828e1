# Runs on the member in place of the program of `etcdctl lock`, which does not notice a lost lock
# while a program runs. Answers each probe on descriptor 9 (`?` and a time) with the seconds that
# the lock is sure to last, and exits with the local program's code, which makes etcdctl unlock.
# Argument: the seconds without a probe after which the connection counts as dead.
import base64, json, os, select, signal, subprocess, sys, time
etcdctl, key = os.getppid(), os.environ.pop("ETCD_LOCK_KEY")
words = open("/proc/%d/cmdline" % etcdctl).read().split("\0")
client = [words[0], *(w for w in words[1:words.index("--")] if w.startswith("-") and not w.startswith("--ttl="))]
os.environ.pop("ETCDCTL_WRITE_OUT", None)


def send(**message):
    os.write(2, ("etcd-cluster-message:%s\n" % json.dumps(message)).encode())


def ask_etcd(*args):
    try:
        # The TLS files are inherited descriptors.
        ran = subprocess.run([*client, "--write-out=json", *args], capture_output=True, close_fds=False, timeout=4)
        return json.loads(ran.stdout)
    except (subprocess.TimeoutExpired, ValueError):
        return None


def answer_probe(sent_at):
    lease = ask_etcd("lease", "timetolive", "--keys", key.rpartition("/")[2]) or {}
    if lease.get("ttl", 0) > 0 and base64.b64encode(os.fsencode(key)).decode() in (lease.get("keys") or []):
        send(kind="held", sentAt=sent_at, seconds=min(lease["ttl"], lease["granted-ttl"]))
    # Only a linearizable read proves that the key is gone.
    elif (found := ask_etcd("get", "--", key)) is not None and not found.get("kvs"):
        send(kind="lost")
    else:
        send(kind="unconfirmed")


def wait_for_exit_code():
    send(kind="acquired", key=key, revision=os.environ["ETCD_LOCK_REV"])
    heard_at = time.monotonic()
    while os.getppid() == etcdctl and time.monotonic() - heard_at < float(sys.argv[1]):
        if select.select([9], [], [], 0.2)[0]:
            lines, heard_at = os.read(9, 65536).split(), time.monotonic()
            if not lines:
                break
            for line in lines:
                if line.isdigit():
                    return int(line)
            answer_probe(int(lines[-1][1:]))
    if os.getppid() != etcdctl:
        send(kind="etcdctlEnded")


# A shutdown signals every process of the session. If this one died of that, etcdctl would unlock.
for number in (signal.SIGTERM, signal.SIGHUP):
    signal.signal(number, lambda *_: None)
code = None
try:
    code = wait_for_exit_code()
finally:
    # The local program may still run. A killed etcdctl cannot unlock, so the lease has to expire.
    if code is None and os.getppid() == etcdctl:
        os.kill(etcdctl, signal.SIGKILL)
sys.exit(code)
