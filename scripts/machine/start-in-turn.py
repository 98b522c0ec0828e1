"""Delays etcd's start while another member is starting. etcd.service runs it before every start; it ends within seconds, or is ended.

etcd's initial corruption check asks every peer for a hash. A peer that is itself in that check has its port open but does not answer, so
members that start together wait 7 s for each other. A closed port costs nothing, and a peer that serves answers at once.
"""

import os
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

# Seconds to wait for each member before this one whose port is closed: it may be about to open it.
HEAD_START = 2.5
# Seconds to wait for members that are starting; less than their check would cost this one.
LONGEST = 5.0


def state_of(url, tls):
    """`closed`, `starting` or `serving`; `gone` if its machine does not answer."""
    peer = urlsplit(url)
    try:
        plain = socket.create_connection((peer.hostname, peer.port), timeout=0.2)
    except ConnectionRefusedError:
        return "closed"
    except OSError:
        return "gone"
    try:
        with plain, tls.wrap_socket(plain) as secured:
            # etcd completes handshakes as soon as its port is open.
            secured.sendall(b"GET /version HTTP/1.0\r\n\r\n")
            secured.recv(1)
            return "serving"
    except TimeoutError:
        return "starting"
    except OSError:
        return "serving"


def take_predecessors(own, peers):
    """At the first start on restored data, these are the members that were ready earlier, which the agent has noted. Otherwise names decide."""
    note = Path(os.environ["ETCD_DATA_DIR"], "etcd-cluster.starts-after")
    if not note.exists():
        return [name for name in peers if name < own]
    names = note.read_text().split()
    note.unlink()
    return [name for name in peers if name in names]


def main():
    # Without data there is no check.
    if not os.path.isdir(os.path.join(os.environ["ETCD_DATA_DIR"], "member", "wal")):
        return
    own = os.environ["ETCD_NAME"]
    peers = dict(each.split("=", 1) for each in os.environ["ETCD_INITIAL_CLUSTER"].split(","))
    peers.pop(own, None)
    before = take_predecessors(own, peers)
    # Only whether a peer answers is of interest, not who it is. The certificate keeps a warning out of its log.
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    tls.load_cert_chain(os.environ["ETCD_PEER_CERT_FILE"], os.environ["ETCD_PEER_KEY_FILE"])
    last, changed = None, 0.0
    with ThreadPoolExecutor(max_workers=7) as pool:
        while True:
            states = dict(zip(peers, pool.map(lambda url: state_of(url, tls), peers.values())))
            # When one member is through, the next one begins, and gets the whole time.
            if states != last:
                last, changed = states, time.monotonic()
            closed = [name for name in before if states[name] == "closed"]
            limit = LONGEST if "starting" in states.values() else HEAD_START * len(closed)
            if time.monotonic() - changed >= limit:
                return
            time.sleep(0.05)


main()
