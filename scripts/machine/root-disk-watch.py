"""Resets the machine if its root disk hangs while the disks of a quorum of the other members answer. etcd-root-disk.service runs it.

This program increments a heartbeat counter after each successful read from both disks and the local etcd, and serves it on a TCP port.
No request changes the counter. A peer that does not serve its counter never counts towards a reset.

The main thread and the listener must never touch a disk: memory is locked, all imports are here, and only other threads read files or log.
"""

import contextlib
import ctypes
import encodings.idna  # noqa: F401 (ssl would import it at the first connection)
import json
import mmap
import os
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
# As in components/contract/names/ports.ts and machinePaths.ts, and in the agent's paths.ts.
PEER_PORT, METRICS_PORT, HEARTBEAT_PORT = 2380, 2381, 2382
PKI = "/etc/etcd/pki"
DATA_MOUNT = "/var/lib/etcd"
STARTED_FILE = "/run/etcd-root-disk.started"

RESET_MESSAGE = b"<2>etcd-root-disk: resetting, because the root disk hangs while the other members' disks answer\n"


def should_reset(readings, own, voters):
    """`readings` has one entry for each round of the hang: the heartbeats by address, None for a member that did not answer."""
    recent = list(readings)[-ROUNDS - 1 :]

    def beats_in_every_round(address):
        counts = [reading.get(address) for reading in recent]
        return None not in counts and all(before < after for before, after in zip(counts, counts[1:]))

    healthy = [address for address in voters if address != own and beats_in_every_round(address)]
    return len(recent) > ROUNDS and len(healthy) > len(voters) // 2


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


def fetch_heartbeats(address):
    try:
        with socket.socket() as connection:
            connection.settimeout(3)
            connection.connect((address, HEARTBEAT_PORT))
            return int(connection.recv(32))
    except (OSError, ValueError):
        return None


def serve_heartbeats(state):
    """Reads nothing, and waits for no peer: the count fits into any socket's buffer."""
    while True:
        with contextlib.suppress(OSError), state.listener.accept()[0] as connection:
            connection.send(b"%d\n" % state.heartbeats, socket.MSG_DONTWAIT)


def load_peer_tls():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    tls.load_verify_locations(f"{PKI}/peer-ca.crt")
    tls.load_cert_chain(f"{PKI}/peer.crt", f"{PKI}/peer.key")
    return tls


def load_cluster():
    """This member's address, and the voters as its own etcd lists them."""
    own = Path("/etc/etcd/etcd.env").read_text().partition("ETCD_INITIAL_ADVERTISE_PEER_URLS=https://")[2].partition(":")[0]
    # The peer port may take 5 s to close a connection after its answer.
    voters = list_voters(fetch_page(own, PEER_PORT, "/members", load_peer_tls(), timeout=10))
    return SimpleNamespace(own=own, voters=voters)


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


def count_heartbeats(state):
    while True:
        # If a disk fails or etcd is down, the missing heartbeat says so.
        with contextlib.suppress(OSError):
            read_first_block(find_device(DATA_MOUNT))
            read_first_block(state.root)
            fetch_page("127.0.0.1", METRICS_PORT, "/readyz/serializable_read")
            state.heartbeats += 1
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
            readings.append({address: fetch_heartbeats(address) for address in cluster.voters if address != cluster.own})
        # The disk may have answered while the members were asked.
        before, progress = progress, read_progress(state)
        if progress != before:
            readings.clear()
        elif cluster and should_reset(readings, cluster.own, cluster.voters):
            return


def exit_after_crash(crash):
    sys.excepthook(crash.exc_type, crash.exc_value, crash.exc_traceback)
    os._exit(1)


def start_threads(address):
    listener = socket.create_server((address, HEARTBEAT_PORT))
    state = SimpleNamespace(root=find_device("/"), listener=listener, answers=0, heartbeats=0, cluster=None)
    # A thread's whole stack is locked, 8 MiB by default.
    threading.stack_size(2**18)
    threading.excepthook = exit_after_crash
    for task in (probe_root_disk, count_heartbeats, serve_heartbeats, follow_changes):
        threading.Thread(target=task, args=[state], daemon=True).start()
    return state


def main():
    if subprocess.run(["systemd-detect-virt", "--container"], capture_output=True).stdout != b"none\n":
        sys.exit("this may be a container, in which a reset would hit the host")
    console, sysrq = os.open("/dev/kmsg", os.O_WRONLY), os.open("/proc/sysrq-trigger", os.O_WRONLY)
    # From now on, `status` expects the port to be open.
    Path(STARTED_FILE).touch()
    current_and_future = 3
    if ctypes.CDLL(None, use_errno=True).mlockall(current_and_future) != 0:
        sys.exit(f"cannot lock the memory: {os.strerror(ctypes.get_errno())}")
    # A new machine does not know the member's address yet. The security group admits only members.
    wait_until_reset_is_due(start_threads("0.0.0.0"))
    os.write(console, RESET_MESSAGE)
    # Unlike reboot(2), this waits for no device. etcd has synced all that it has acknowledged.
    os.write(sysrq, b"b")


if __name__ == "__main__":
    main()
