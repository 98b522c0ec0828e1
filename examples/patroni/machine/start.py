#!/usr/bin/python3 -P
"""Starts Debian's Patroni 4.0, and makes it log in to etcd again if the renewal of its lease fails.

After a member of etcd is lost, Patroni moves to another one, where its token may have expired.
Patroni 4.0 then demotes the primary. Patroni 4.1.5 logs in again, and does not need this file.
"""

from patroni.__main__ import main
from patroni.dcs.etcd3 import Etcd3Client, Etcd3ClientError

renew_lease = Etcd3Client.lease_keepalive


def renew_lease_with_login(client, lease, *, retry=None):
    try:
        return renew_lease(client, lease, retry=retry)
    except Etcd3ClientError:
        if not client.authenticate(retry=retry):
            raise
        return renew_lease(client, lease, retry=retry)


Etcd3Client.lease_keepalive = renew_lease_with_login

if __name__ == "__main__":
    main()
