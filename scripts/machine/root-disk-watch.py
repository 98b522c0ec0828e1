"""Resets the machine if its root disk hangs while the disks of a quorum of the other members answer. etcd-root-disk.service runs it.

Members reach each other only on etcd's ports, so the evidence passes through etcd's metrics. Whenever both of a member's disks have answered,
this program there calls one of etcd's readiness checks, which etcd counts: a heartbeat. A member that does not run it has no heartbeats.

The main thread must never touch a disk: memory is locked, all imports are here, and only another thread reads files or logs.
"""

import contextlib
import ctypes
import encodings.idna  # noqa: F401 (ssl would import it at the first connection)
import json
import mmap
import os
import re
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections import deque
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

PROBE_SECONDS = 3
REFRESH_SECONDS = 30
ROUND_SECONDS = 10
# A reset takes this many rounds in a row, because a shared stall neither begins nor ends for all members at once.
ROUNDS = 12
# As in components/contract/names/ports.ts and machinePaths.ts.
CLIENT_PORT, PEER_PORT, METRICS_PORT = 2379, 2380, 2381
PKI = "/etc/etcd/pki"
DATA_MOUNT = "/var/lib/etcd"

CHECK_COUNT = re.compile(rb'^etcd_server_healthchecks_total\{name="(\w+)",status="\w+",type="readyz"\} (\S+)$', re.MULTILINE)
RESET_MESSAGE = b"<2>etcd-root-disk: resetting, because the root disk hangs while the other members' disks answer\n"


def should_reset(readings, own, voters):
    """`readings` has one entry for each round of the hang: the heartbeats by address, None for a member that did not answer."""
    recent = list(readings)[-ROUNDS - 1 :]

    def beats_in_every_round(address):
        counts = [reading.get(address) for reading in recent]
        return None not in counts and all(before < after for before, after in zip(counts, counts[1:]))

    healthy = [address for address in voters if address != own and beats_in_every_round(address)]
    return len(recent) > ROUNDS and len(healthy) > len(voters) // 2


def count_heartbeats(metrics):
    """A heartbeat runs `serializable_read` alone. The balancer and other monitors run `linearizable_read` with it, so they cancel out."""
    signs = {b"serializable_read": 1, b"linearizable_read": -1}
    return sum(signs.get(name, 0) * float(count) for name, count in CHECK_COUNT.findall(metrics))


def list_voters(members):
    return [urlsplit(member["peerURLs"][0]).hostname for member in json.loads(members) if not member.get("isLearner")]


def fetch_page(address, port, path, tls=None, timeout=3):
    # Unlike create_connection, connect does not use the resolver and its files.
    with socket.socket() as plain:
        plain.settimeout(timeout)
        plain.connect((address, port))
        with tls.wrap_socket(plain, server_hostname=address) if tls else plain as connection, connection.makefile("rb") as answer:
            connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            head, _, body = answer.read(2**21).partition(b"\r\n\r\n")
    if head.split()[1:2] != [b"200"]:
        raise OSError(f"{address}:{port}{path} answers {head[:40]}")
    return body


def fetch_heartbeats(address, tls):
    try:
        return count_heartbeats(fetch_page(address, CLIENT_PORT, "/metrics", tls))
    except (OSError, ValueError):
        return None


def load_tls(authority, identity):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    tls.load_verify_locations(f"{PKI}/{authority}.crt")
    tls.load_cert_chain(f"{PKI}/{identity}.crt", f"{PKI}/{identity}.key")
    return tls


def load_cluster():
    """This member's address, the voters as its own etcd lists them, and the certificate with which to ask them."""
    own = Path("/etc/etcd/etcd.env").read_text().partition("ETCD_INITIAL_ADVERTISE_PEER_URLS=https://")[2].partition(":")[0]
    # The peer port may take 5 s to close a connection after its answer.
    voters = list_voters(fetch_page(own, PEER_PORT, "/members", load_tls("peer-ca", "peer"), timeout=10))
    return SimpleNamespace(own=own, voters=voters, tls=load_tls("client-ca", "agent"))


def find_device(mount):
    device = os.stat(mount).st_dev
    return f"block/{os.major(device)}:{os.minor(device)}"


def read_first_block(device):
    """Bypasses the cache and the file system, so it does not matter whether that is full, frozen or busy with its journal."""
    with open(os.open(f"/dev/{device}", os.O_RDONLY | os.O_DIRECT), "rb", 0) as disk, mmap.mmap(-1, 4096) as aligned:
        disk.readinto(aligned)


def probe_root_disk(state):
    while True:
        # An error is an answer, not a hang.
        with contextlib.suppress(OSError):
            read_first_block(state.root)
        state.answers += 1
        time.sleep(PROBE_SECONDS)


def send_heartbeats(state):
    while True:
        # If a disk fails or etcd is down, the missing heartbeat says so.
        with contextlib.suppress(OSError):
            read_first_block(find_device(DATA_MOUNT))
            read_first_block(state.root)
            fetch_page("127.0.0.1", METRICS_PORT, "/readyz/serializable_read")
        time.sleep(PROBE_SECONDS)


def follow_changes(state):
    """Follows members, certificates and releases. During a hang it may block, and what it has loaded last stays in force."""
    program = Path(__file__)
    running, last_message = program.read_bytes(), None
    while True:
        if not program.exists():
            print("the installed release does not watch the root disk", flush=True)
            os._exit(0)
        if program.read_bytes() != running:
            print("another release was installed; systemd starts it", flush=True)
            os._exit(os.EX_TEMPFAIL)
        try:
            state.cluster = load_cluster()
            message = f"the voters are {' '.join(sorted(state.cluster.voters))}"
        except (OSError, ValueError) as error:
            message = f"cannot list the voters: {error}"
        if message != last_message:
            print(message, flush=True)
        last_message = message
        time.sleep(REFRESH_SECONDS if state.cluster else PROBE_SECONDS)


def read_progress(state):
    """Changes whenever the root disk completes any read or write: a disk with a long queue is slow, and does not hang."""
    fields = Path(f"/sys/dev/{state.root}/stat").read_bytes().split()
    return state.answers, fields[0], fields[4]


def wait_until_reset_is_due(state):
    readings, progress = deque(maxlen=ROUNDS + 1), None
    while True:
        time.sleep(ROUND_SECONDS)
        cluster = state.cluster
        if cluster and read_progress(state) == progress:
            readings.append({address: fetch_heartbeats(address, cluster.tls) for address in cluster.voters if address != cluster.own})
        # The disk may have answered while the members were asked.
        before, progress = progress, read_progress(state)
        if progress != before:
            readings.clear()
        elif cluster and should_reset(readings, cluster.own, cluster.voters):
            return


def exit_after_crash(crash):
    sys.excepthook(crash.exc_type, crash.exc_value, crash.exc_traceback)
    os._exit(1)


def main():
    if subprocess.run(["systemd-detect-virt", "--container"], capture_output=True).stdout != b"none\n":
        sys.exit("this may be a container, in which a reset would hit the host")
    console, sysrq = os.open("/dev/kmsg", os.O_WRONLY), os.open("/proc/sysrq-trigger", os.O_WRONLY)
    state = SimpleNamespace(root=find_device("/"), answers=0, cluster=None)
    current_and_future = 3
    if ctypes.CDLL(None, use_errno=True).mlockall(current_and_future) != 0:
        sys.exit(f"cannot lock the memory: {os.strerror(ctypes.get_errno())}")
    # A thread's whole stack is locked, 8 MiB by default.
    threading.stack_size(2**18)
    threading.excepthook = exit_after_crash
    for task in (probe_root_disk, send_heartbeats, follow_changes):
        threading.Thread(target=task, args=[state], daemon=True).start()
    wait_until_reset_is_due(state)
    os.write(console, RESET_MESSAGE)
    # Unlike reboot(2), this waits for no device. etcd has synced all that it has acknowledged.
    os.write(sysrq, b"b")


if __name__ == "__main__":
    main()
