# Runs etcdctl with the forwarded TLS files, which stay in memory and out of its arguments. In
# `control` mode, each input line is a signal for etcdctl (`-2`) or an exit code for
# ask-program.py, and end of input stops etcdctl: otherwise a lock would outlive the connection.
import base64, itertools, json, os, sys
mode, words, packed = sys.argv[1], sys.argv[2:], os.environ.pop("LC_ETCD_CLIENT", None)
if words[0] == "-":
    # The command was too long for ssh's arguments, and has come in numbered variables.
    parts = [os.environ.pop("LC_ETCD_WORDS_%d" % at, "") for at in range(len(os.environ))]
    if not parts[0]:
        sys.exit("this machine's sshd does not accept LC_ETCD_WORDS_0: give the value on standard input")
    words[:1] = json.loads(base64.urlsafe_b64decode("".join(parts) + "=="))
if mode == "control":
    pid, (reader, writer) = os.getpid(), os.pipe()
    os.dup2(reader, 9)
    if os.fork() == 0:
        os.closerange(1, 3)
        for line in itertools.chain(sys.stdin, ["-15"]):
            if os.getppid() == pid:
                os.kill(pid, -int(line)) if line[0] == "-" else os.write(writer, line.encode())
        os._exit(0)
if packed is None:
    print("this machine's sshd does not accept LC_ETCD_CLIENT: using its agent's certificate", file=sys.stderr)
for word, text in json.loads(base64.urlsafe_b64decode((packed or "e30") + "==")).items():
    file = os.memfd_create("client", 0)
    os.write(file, text.encode())
    words[words.index(word)] = "%s=/proc/self/fd/%d" % (word.split("=")[0], file)
os.execvp(words[0], words)
