"""Makes a machine's SSH logins match a JSON document. It can be interrupted and repeated.

The agent runs it on a member, and `pulumi up` on the bastion, as root:
    python3 logins.py '{"operators": {LOGIN: {"sshPublicKey": KEY, "role": ROLE}}, ...}'
A member's document has "pulumiKey". The bastion's has "members", their addresses.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import pwd
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

document = json.loads(sys.argv[1])
operators = document["operators"]
keys = Path("/etc/ssh/operators")
# Begins the comment field of the accounts that this script owns.
mark = "etcd-cluster operator"


def run(*argv):
    subprocess.run(argv, check=True, stdin=subprocess.DEVNULL, stdout=sys.stderr)


def stage_file(path, text, mode=0o644):
    """Writes a file next to `path`, under a name that neither sshd nor sudo reads."""
    staged = path.with_name(f".{path.name}.new")
    with open(staged, "w") as file:
        os.fchmod(file.fileno(), mode)
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    return staged


def write_if_changed(path, text, mode=0o644):
    is_changed = not path.exists() or path.read_text() != text
    if is_changed:
        stage_file(path, text, mode).replace(path)
    return is_changed


def end_sessions(uid):
    """Kills an account's processes, which include those of its SSH connections."""
    # The slice also has what the account runs through sudo. It exists only during a login.
    subprocess.run(["systemctl", "kill", "--signal=KILL", f"user-{uid}.slice"], capture_output=True)
    for status in Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if f"\nUid:\t{uid}\t".encode() in status.read_bytes():
                os.kill(int(status.parent.name), signal.SIGKILL)


def locate_user_manager(login):
    """The unit of an account's own systemd. It is masked, because starting it slows every login."""
    return Path(f"/etc/systemd/system/user@{pwd.getpwnam(login).pw_uid}.service")


def install_pulumi_key(key):
    """If Pulumi's key is new, it replaces all keys of its account, and their connections end."""
    account = pwd.getpwnam("admin")
    path = Path(account.pw_dir, ".ssh/authorized_keys")
    if path.exists() and key in path.read_text(errors="replace"):
        return
    path.parent.mkdir(exist_ok=True)
    staged = stage_file(path, f"{key}\n", 0o600)
    shutil.chown(staged, account.pw_uid, account.pw_gid)
    # The new key comes last, so that a run that is interrupted is repeated in full.
    path.unlink(missing_ok=True)
    end_sessions(account.pw_uid)
    staged.replace(path)


def format_comment(operator):
    """An account's comment changes with its key or role; the account is then created anew."""
    return f"{mark} {operator['role']} {hashlib.sha256(operator['sshPublicKey'].encode()).hexdigest()[:32]}"


def remove_outdated_accounts():
    outdated = [
        account
        for account in pwd.getpwall()
        if account.pw_gecos.startswith(mark)
        and (account.pw_name not in operators or account.pw_gecos != format_comment(operators[account.pw_name]))
    ]
    for account in outdated:
        (keys / account.pw_name).unlink(missing_ok=True)
        end_sessions(account.pw_uid)
    for account in outdated:
        locate_user_manager(account.pw_name).unlink(missing_ok=True)
        run("userdel", "--force", account.pw_name)
        # A login may have been under way the first time.
        end_sessions(account.pw_uid)
        shutil.rmtree(Path("/home", account.pw_name), ignore_errors=True)


def install_role_rules():
    """Writes the roles' rules for sudo and sshd. Returns whether sshd's have changed."""
    sudoers = "%etcd-admin ALL=(ALL) NOPASSWD: ALL\n"
    if "members" in document:
        viewer = [
            "AllowTcpForwarding local",
            "AllowStreamLocalForwarding no",
            "PermitOpen " + " ".join(f"{address}:22" for address in document["members"]),
            'ForceCommand test "$SSH_ORIGINAL_COMMAND" = true'
            " || { echo 'a viewer may only pass through the bastion' >&2; exit 77; }",
        ]
    else:
        view = "/usr/local/bin/etcd-agent view"
        sudoers += f"%etcd-viewer ALL=(root) NOPASSWD: {view} *\n"
        viewer = ["DisableForwarding yes", f'ForceCommand sudo -n {view} "$SSH_ORIGINAL_COMMAND"']
    # Only these blocks name the key files, so a viewer's key never works without its limits.
    key_file = f"AuthorizedKeysFile {keys}/%u"
    lines = ["Match Group etcd-viewer", key_file, "PermitTTY no", "PermitUserRC no", *viewer]
    lines += ["Match Group etcd-admin", key_file]
    write_if_changed(Path("/etc/sudoers.d/etcd-cluster-operators"), sudoers, 0o440)
    return write_if_changed(Path("/etc/ssh/sshd_config.d/20-etcd-cluster-operators.conf"), "\n".join(lines) + "\n")


def disable_source_penalties():
    """Keeps one person's refused key from blocking everyone at the same address.

    Returns whether sshd has the option: before OpenSSH 9.8, it would not start with it.
    This is not in bastion.sh, because a change of that file replaces the bastion.
    """
    setting = "PerSourcePenalties no"
    is_known = subprocess.run(["sshd", "-G", "-o", setting], capture_output=True).returncode == 0
    if is_known:
        write_if_changed(Path("/etc/ssh/sshd_config.d/15-etcd-cluster-penalties.conf"), f"{setting}\n")
    return is_known


def remove_sha1_macs():
    """Removes the SHA-1 MACs from OpenSSH's defaults. Returns whether sshd's settings have changed.

    sshd obeys the first MACs line that it reads, so the file sorts after other settings, and is not
    written on a machine whose own list has no SHA-1: it would widen that list.
    """
    settings = subprocess.run(["sshd", "-G"], capture_output=True, text=True).stdout
    if re.search(r"^macs (?!.*sha1)", settings, re.MULTILINE):
        return False
    return write_if_changed(Path("/etc/ssh/sshd_config.d/zz-etcd-cluster-macs.conf"), "MACs -hmac-sha1*\n")


def configure_sshd():
    # The bastion reloads even if no file has changed, in case the last run was interrupted.
    must_reload = "members" in document and disable_source_penalties()
    must_reload |= remove_sha1_macs()
    if operators:
        must_reload |= install_role_rules() or any(not (keys / login).exists() for login in operators)
    if must_reload and subprocess.run(["systemctl", "is-active", "--quiet", "ssh.service"]).returncode == 0:
        run("systemctl", "reload", "ssh.service")


def add_accounts():
    keys.mkdir(exist_ok=True)
    existing = {account.pw_name for account in pwd.getpwall() if account.pw_gecos.startswith(mark)}
    for login, operator in operators.items():
        if login not in existing:
            is_admin = operator["role"] == "admin"
            group = "etcd-admin" if is_admin else "etcd-viewer"
            # sshd runs a forced command with the account's shell, so a viewer needs one too.
            home = ["--create-home", "--shell=/bin/bash"] if is_admin else ["-M", "--home-dir=/", "--shell=/bin/sh"]
            run("groupadd", "--force", "--system", group)
            run("useradd", f"--gid={group}", f"--comment={format_comment(operator)}", "--password=*", *home, login)
        with contextlib.suppress(FileExistsError):
            locate_user_manager(login).symlink_to("/dev/null")
        write_if_changed(keys / login, f"{operator['sshPublicKey']}\n")


os.umask(0o022)
with open("/run/etcd-cluster-logins.lock", "w", opener=lambda path, flags: os.open(path, flags, 0o600)) as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    # Pulumi's key comes first, so that no failure with an operator can lock Pulumi out.
    if "pulumiKey" in document:
        install_pulumi_key(document["pulumiKey"])
    remove_outdated_accounts()
    configure_sshd()
    if operators:
        add_accounts()
    # A power failure must not bring a removed key back, nor empty the settings that bastion.sh has written.
    run("sync", "--file-system", "/etc/ssh/sshd_config.d", "/home")
