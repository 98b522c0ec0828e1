"""Loads its certificate once, and writes it to etcd over a connection that presents it."""

import base64
import json
import pathlib
import signal
import ssl
import time
import urllib.request

files = pathlib.Path("/var/lib/etcd-client/current").resolve()
tls = ssl.create_default_context(cafile=files / "ca.crt")
tls.load_cert_chain(files / "client.crt", files / "client.key")
put = {"key": f"/starts/{time.time_ns()}".encode(), "value": (files / "client.crt").read_bytes()}
body = json.dumps({name: base64.b64encode(value).decode() for name, value in put.items()})
endpoint = (files / "endpoints").read_text().split(",")[0]
urllib.request.urlopen(f"{endpoint}/v3/kv/put", body.encode(), timeout=10, context=tls)
signal.pause()
