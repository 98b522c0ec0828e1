"""A machine whose disks can stall. It runs etcd and the real root-disk watch, and prints the watch's decisions instead of resetting.

Usage: stallingMachine.py WATCH ETCD FLAG...
While the file `<data directory>.stall` exists, etcd's fsyncs are held, nobody reads its log, and the watch's reads hang.
"""

import ctypes
import fcntl
import importlib.util
import os
import struct
import subprocess
import sys
import threading
import time
from types import SimpleNamespace
from urllib.parse import urlsplit

sys.dont_write_bytecode = True
watch_path, *etcd_command = sys.argv[1:]
flags = dict(flag.split("=", 1) for flag in etcd_command[1:])
address = urlsplit(flags["--listen-peer-urls"]).hostname


def wait_for_disk(_device=None):
    while os.path.exists(flags["--data-dir"] + ".stall"):
        time.sleep(0.02)


def intercept_fsyncs():
    """Installs a seccomp filter for amd64, which children inherit. Returns the descriptor on which their fsyncs wait."""
    libc = ctypes.CDLL(None, use_errno=True)
    load, jump_if_equal, finish = 0x20, 0x15, 0x06
    fsync, fdatasync, seccomp = 74, 75, 317
    allow, notify = 0x7FFF0000, 0x7FC00000
    steps = [(load, 0, 0, 0), (jump_if_equal, 2, 0, fsync), (jump_if_equal, 1, 0, fdatasync), (finish, 0, 0, allow), (finish, 0, 0, notify)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    no_new_privileges, set_filter, new_listener = 38, 1, 8
    libc.prctl(no_new_privileges, 1, 0, 0, 0)
    listener = libc.syscall(seccomp, set_filter, new_listener, struct.pack("HP", len(steps), ctypes.addressof(program)))
    if listener < 0:
        sys.exit(f"cannot install a seccomp filter: {os.strerror(ctypes.get_errno())}")
    return listener


def pass_fsyncs(listener):
    receive, send, let_continue = 0xC0502100, 0xC0182101, 1
    while True:
        try:
            call_id = fcntl.ioctl(listener, receive, bytes(80))[:8]
            wait_for_disk()
            fcntl.ioctl(listener, send, call_id + struct.pack("qiI", 0, 0, let_continue))
        except (FileNotFoundError, InterruptedError):
            pass  # A signal has interrupted the call, and etcd repeats it.


def pass_log(log):
    for line in log:
        wait_for_disk()
        os.write(2, line)


def load_watch():
    """Replaces the disks, the files with the member's address and keys, and the times."""
    spec = importlib.util.spec_from_file_location("watch", watch_path)
    watch = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(watch)
    watch.PROBE_SECONDS, watch.ROUND_SECONDS = 0.05, 0.25
    watch.METRICS_PORT = urlsplit(flags["--listen-metrics-urls"]).port
    watch.find_device, watch.read_first_block = str, wait_for_disk
    watch.read_progress = lambda state: state.answers
    should_reset = watch.should_reset

    def load_cluster():
        members = watch.fetch_page(address, watch.PEER_PORT, "/members", timeout=10)
        return SimpleNamespace(own=address, voters=watch.list_voters(members))

    def report_round(*facts):
        os.write(1, b"watch: a round of a hang\n")
        return should_reset(*facts)

    watch.load_cluster, watch.should_reset = load_cluster, report_round
    return watch


fsyncs = intercept_fsyncs()
etcd = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *etcd_command], stderr=subprocess.PIPE, bufsize=0, pipesize=4096)
os.write(1, b"etcd: process %d\n" % etcd.pid)
threading.Thread(target=pass_fsyncs, args=[fsyncs], daemon=True).start()
threading.Thread(target=pass_log, args=[etcd.stderr], daemon=True).start()
watch = load_watch()
watch.wait_until_reset_is_due(watch.start_threads(address))
os.write(1, b"watch: reset\n")
etcd.wait()
