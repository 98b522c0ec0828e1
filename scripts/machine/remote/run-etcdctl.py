# Runs etcdctl with the forwarded TLS files, which stay in memory and out of its arguments, and
# stops it when the connection ends: otherwise a lock or a lease would outlive the connection. In
# `control` mode, each input line is a signal for etcdctl (`-2`), a heartbeat (empty), or is passed
# on to descriptor 9, for the programs that run under this one.
# sudo logs its arguments, so the command comes in variables (see `packCommandIntoVariables`).
# Arguments: the mode, the seconds without a heartbeat after which the connection counts as ended,
# then words to append to the command.
import base64, json, os, select, signal, sys
packed = "".join([os.environ.pop("LC_ETCD_COMMAND_%d" % at, "") for at in range(len(os.environ))])
if not packed:
    sys.exit("etcdctl was not run, because LC_ETCD_COMMAND_0 has not arrived: this machine's sshd (AcceptEnv) and sudo (env_check) must pass on LC_*, as Debian's do. Restore that, or use `etcd-cluster connect`")
command = json.loads(base64.urlsafe_b64decode(packed + "=="))
mode, heartbeat_timeout_seconds = sys.argv[1], float(sys.argv[2])
words = command["words"] + sys.argv[3:]


def forward_control_lines():
    # sshd does not probe a connection while it has output to send, so heartbeats stand in for that.
    timeout, rest = None, b""
    while select.select([0], [], [], timeout)[0] and (data := os.read(0, 4096)) and os.getppid() == pid:
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            if line == b"":
                timeout = heartbeat_timeout_seconds
            elif line.startswith(b"-"):
                os.kill(pid, -int(line))
            else:
                os.write(writer, line + b"\n")


def wait_for_closed_output():
    # The pipe loses its last reader when etcdctl ends.
    poller = select.poll()
    for descriptor in (1, writer):
        poller.register(descriptor, 0)
    poller.poll()


pid, (reader, writer) = os.getpid(), os.pipe()
os.dup2(reader, 9)
os.close(reader)
if os.fork() == 0:
    try:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        os.close(9)
        os.closerange(1 if mode == "control" else 2, 3)
        forward_control_lines() if mode == "control" else wait_for_closed_output()
        if os.getppid() == pid:
            os.kill(pid, signal.SIGTERM)
    finally:
        os._exit(0)
for word, text in command["files"].items():
    file = os.memfd_create("client", 0)
    os.write(file, text.encode())
    words[words.index(word)] = "%s=/proc/self/fd/%d" % (word.split("=")[0], file)
os.execvp(words[0], words)
