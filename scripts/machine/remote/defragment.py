# Defragments one endpoint after another, each under the agents' lock in etcd (the turn). Given them
# all, etcdctl would go on to the next after its timeout, while the last is still at work.
# Arguments: a JSON object (see `buildDefragCommand`), then etcdctl with its flags.
import base64, getpass, json, os, select, signal, socket, subprocess, sys, threading, time, urllib.parse, uuid
plan, etcdctl = json.loads(sys.argv[1]), sys.argv[2:]
TURN_KEY = plan["turn"]["key"]
TURN_OWNER_KEY = plan["turn"]["ownerKey"]
TURN_TTL_SECONDS = plan["turn"]["ttlSeconds"]
TURN_WAIT_SECONDS = 900
if plan["readsPassword"]:
    typed = getpass.getpass() if sys.stdin.isatty() else sys.stdin.readline().rstrip("\r\n")
    os.environ["ETCDCTL_PASSWORD"] = typed
# A defragmentation cannot be stopped, so a signal only keeps the next one from starting.
signals = []
for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
    signal.signal(number, lambda received, _: signals.append(received))
# The TLS files are inherited descriptors. A new session keeps a terminal's signals from etcdctl.
RUN_OPTIONS = {"close_fds": False, "start_new_session": True, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


def ask_etcd(endpoints, *args, stdin="", seconds=4):
    """Returns the answer of the first endpoint that gives one, or None."""
    words = [word for word in etcdctl if not word.startswith("ETCDCTL_WRITE_OUT=")]
    for endpoint in endpoints:
        try:
            command = [*words, "--endpoints=" + endpoint, "--write-out=json", *args]
            ran = subprocess.run(command, input=stdin.encode(), timeout=seconds, check=True, **RUN_OPTIONS)
            return json.loads(ran.stdout)
        except (subprocess.SubprocessError, ValueError):
            pass


def exit_if_stopped():
    if signals:
        sys.exit(128 + signals[0])


def exit_at(endpoint):
    sys.exit("stopped at %s, which may be down, or still defragmenting: see `etcd-cluster status`. To defragment only some members, give --endpoints" % endpoint)


def try_claim(members, name, revision):
    """Returns the turn's lease, False if another job was faster, or None if etcd takes no writes."""
    status = (ask_etcd(members, "endpoint", "status") or [{"Status": {}}])[0]["Status"]
    # A leader renews no lease while it defragments, so the lease alone has to outlast that.
    lease = ask_etcd(members, "lease", "grant", str(TURN_TTL_SECONDS + 30 * status.get("dbSizeInUse", 0) // 2**30))
    if lease is None:
        return None
    lease = "%x" % lease["ID"]
    # Without the owner's key, the member's next update would take the turn for its own.
    puts = "put --lease={0} {1} {2}\nput --lease={0} {3} {4}\n".format(lease, TURN_KEY, name, TURN_OWNER_KEY, uuid.uuid4())
    answer = ask_etcd(members, "txn", stdin='mod("%s") = "%d"\n\n%s\n\n' % (TURN_KEY, revision, puts))
    if answer is not None and answer.get("succeeded"):
        return lease
    ask_etcd(members, "lease", "revoke", lease)
    return None if answer is None else False


def take_turn(members, name):
    """Returns the turn's lease, or None if etcd takes no writes: during NOSPACE or without a quorum."""
    deadline, named, failures = time.monotonic() + TURN_WAIT_SECONDS, None, 0
    while failures < 3:
        exit_if_stopped()
        turn = ((ask_etcd(members, "get", "--consistency=s", TURN_KEY) or {}).get("kvs") or [{}])[0]
        # A key without a lease was written by another client of etcd, and would never expire.
        if turn.get("lease"):
            holder = base64.b64decode(turn.get("value", "")).decode(errors="replace")
            awaited = "its turn: %s is being defragmented or changed (the key %s)" % (holder, TURN_KEY)
            if time.monotonic() > deadline:
                sys.exit("%s: waited %d s for %s" % (name, TURN_WAIT_SECONDS, awaited))
            if holder != named:
                print("%s: waiting for %s" % (name, awaited), file=sys.stderr)
            named = holder
        elif lease := try_claim(members, name, turn.get("mod_revision", 0)):
            return lease
        elif lease is None:
            failures += 1
        time.sleep(0.5)


def require_all_answer(has_turn):
    """While one member is down, a defragmentation would take a second out of service."""
    for _ in range(10):
        slowest = 0
        for endpoint in plan["endpoints"]:
            started = time.monotonic()
            if ask_etcd([endpoint], "endpoint", "status", seconds=10) is None:
                exit_at(endpoint)
            slowest = max(slowest, time.monotonic() - started)
        if has_turn or slowest < 1:
            return
        # A slow answer may be the end of another run's defragmentation. Let that run go on first.
        time.sleep(3)
    exit_at(endpoint)


def require_live_connection(endpoint):
    """After a silent drop, only a round trip shows that the command is gone."""
    exit_if_stopped()
    if not plan["readsPassword"]:
        print("etcd-cluster-message:" + endpoint, file=sys.stderr, flush=True)
        while not select.select([9], [], [], 0.2)[0]:
            exit_if_stopped()
        if not os.read(9, 9):
            sys.exit("the connection has closed")


def renew_turn(members, lease, ended):
    while not ended.wait(5):
        ask_etcd(members, "lease", "keep-alive", "--once", lease)


def accepts_connections(endpoint):
    url = urllib.parse.urlsplit("//" + endpoint.rpartition("//")[2])
    try:
        socket.create_connection((url.hostname, url.port), 2).close()
        return True
    except OSError:
        return False


def run_defrag(endpoint):
    """Returns the exit code, stdout and stderr. etcdctl alone would wait an hour for a dead member."""
    child = subprocess.Popen([*etcdctl, "--endpoints=" + endpoint, "defrag"], stdin=subprocess.DEVNULL, **RUN_OPTIONS)
    failures = 0
    while True:
        try:
            stdout, stderr = child.communicate(timeout=2)
            return child.returncode, stdout, stderr
        except subprocess.TimeoutExpired:
            failures = 0 if accepts_connections(endpoint) else failures + 1
            if failures == 3:
                child.kill()


def defragment_in_turn(endpoint):
    name = plan["members"].get(endpoint, plan["host"])
    members = sorted(plan["members"], key=lambda each: each == endpoint)
    lease, ended, may_be_busy = take_turn(members, name), threading.Event(), False
    try:
        if lease is None:
            print("%s: going on without the turn, because etcd takes no writes: start no other defragmentation" % name, file=sys.stderr)
        else:
            threading.Thread(target=renew_turn, args=(members, lease, ended), daemon=True).start()
        require_all_answer(lease is not None)
        require_live_connection(endpoint)
        code, stdout, stderr = run_defrag(endpoint)
        # etcd goes on after etcdctl's timeout, and has to catch up afterwards. The turn of a member
        # that does not answer is left to expire.
        may_be_busy = lease is not None and ask_etcd([endpoint], "get", TURN_KEY, seconds=60 if code == 0 else 4) is None
    finally:
        ended.set()
        if lease is not None and not may_be_busy:
            ask_etcd(members, "lease", "revoke", lease)
    os.write(1, stdout)
    os.write(2, stderr)
    if code != 0:
        exit_at(endpoint)


for each in plan["endpoints"]:
    defragment_in_turn(each)
