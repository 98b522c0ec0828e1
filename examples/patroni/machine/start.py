#!/usr/bin/python3 -P
"""Starts Debian's Patroni 4.0, without three faults that demote a healthy primary.

Since 3.6, etcd's gateway has an error's text only in `message`. Patroni before 4.1.1 looks in
`error`, so it cannot take the lock again if its lease was revoked just after a renewal.

After a member of etcd is lost, Patroni moves to another one, where its token may have expired.
Patroni 4.0 then demotes the primary.

After all members were away, as in a restore, Patroni first asks for their list. It takes the refusal
of its old token for a dead cluster, and never logs in again.

Patroni 4.1.5 logs in again in both cases, and does not need this file.
"""

from patroni.__main__ import main
from patroni.dcs import etcd3
from patroni.dcs.etcd3 import Etcd3Client, Etcd3ClientError, InvalidAuthToken

parse_error = etcd3._raise_for_data
renew_lease = Etcd3Client.lease_keepalive
list_members = Etcd3Client._get_members


def parse_error_with_message(data, status_code=None):
    if isinstance(data, dict) and "message" in data:
        data = {"error": data["message"], **data}
    return parse_error(data, status_code)


def renew_lease_with_login(client, lease, *, retry=None):
    try:
        return renew_lease(client, lease, retry=retry)
    except Etcd3ClientError:
        if not client.authenticate(retry=retry):
            raise
        return renew_lease(client, lease, retry=retry)


def list_members_and_note_refusal(client, base_uri, **kwargs):
    try:
        return list_members(client, base_uri, **kwargs)
    except InvalidAuthToken:
        client._reauthenticate = True
        raise


etcd3._raise_for_data = parse_error_with_message
Etcd3Client._get_members = list_members_and_note_refusal
Etcd3Client.lease_keepalive = renew_lease_with_login

if __name__ == "__main__":
    main()
