"""Waits until a member's sshd shows the host key that Pulumi made. Ends early, with the reason, if its group cannot get a machine.
Says on standard error why it waits.

`pulumi up` runs it on the bastion, or without one on its own machine, from standard input. Either may be years older than the members:
    python3 - MEMBER ADDRESS HOST-KEY GROUP REGION SECONDS
"""

import calendar
import collections
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import time
import urllib.request
import xml.etree.ElementTree as xml

member, address, *key_words, group, region, seconds = sys.argv[1:]
host_key = " ".join(key_words)
metadata = os.environ.get("ETCD_WAIT_METADATA", "http://169.254.169.254/latest")
# The switch by which AWS's own tools are told not to use the machine's role.
may_use_role = os.environ.get("AWS_EC2_METADATA_DISABLED", "").lower() != "true"
suffix = ".cn" if region.startswith("cn-") else ""
api = os.environ.get("ETCD_WAIT_API", f"https://autoscaling.{region}.amazonaws.com{suffix}/")
# Seconds for which a group may fail to launch a machine: it retries by itself, and what was lacking may be available again.
patience = int(os.environ.get("ETCD_WAIT_PATIENCE_SECONDS", "90"))
# An older failure may have been fixed since: a group pauses longer and longer between its launches.
old_after_minutes = 5
# Seconds between two calls to AWS.
look_every = 10

# Why a group has no machine. It ends the wait once it has lasted `patience` seconds; with None, only the time limit does.
Obstacle = collections.namedtuple("Obstacle", "awaited patience reason remedy passes", defaults=[False])

# The failures of a new account, which pass by themselves, by words in AWS's message.
new_role = Obstacle(
    "a new IAM role to take effect", 600, "", "Check that the role AWSServiceRoleForAutoScaling and the member's instance profile exist", True
)
verification = Obstacle(
    "AWS to verify the account", 1800, "", "Wait for AWS's e-mail that ends PendingVerification, or open a support case after 4 hours", True
)
passing = {
    "Authentication Failure": new_role,
    "Invalid IAM Instance Profile": new_role,
    "being validated": verification,
    "being verified": verification,
}

# Remedies for the other failures, by words in AWS's message.
remedies = {
    # First, because what AWS encodes in such a message may contain any letters.
    "not authorized": "A policy of the account denies it: see docs/runbooks/diagnose.md#denied-by-a-policy",
    "vCPU": "Ask for more at Service Quotas (EC2, Running On-Demand Standard instances), or choose a smaller instanceType",
    "Free Tier": "Upgrade the account to AWS's paid plan, or choose an instanceType that the Free plan allows",
    "requested Availability Zone": "Choose an instanceType that this zone has",
    "not currently supported": "Choose an instanceType that this region has",
    "sufficient": "AWS has none left there at the moment: try again later, or choose another instanceType",
    "mage id": "The image no longer exists: set amiId to one that does",
    "AMI": "The image no longer exists: set amiId to one that does",
    "KMS": "The key's policy must admit EC2 Auto Scaling: docs/security.md",
    "Client.Internal": "Usually the key's policy, which must admit EC2 Auto Scaling: docs/security.md",
}


def look(path, **options):
    request = urllib.request.Request(f"{metadata}/{path}", **options)
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return without_proxy.open(request, timeout=5).read().decode()


def ask(action, **query):
    """Calls EC2 Auto Scaling. The role's credentials go through a pipe, never into arguments."""
    token = look("api/token", method="PUT", headers={"X-aws-ec2-metadata-token-ttl-seconds": "60"})
    headers = {"X-aws-ec2-metadata-token": token}
    role = look("meta-data/iam/security-credentials/", headers=headers)
    secret = json.loads(look(f"meta-data/iam/security-credentials/{role}", headers=headers))
    options = {
        "user": f"{secret['AccessKeyId']}:{secret['SecretAccessKey']}",
        "header": f"X-Amz-Security-Token: {secret['Token']}",
    }
    command = ["curl", "-sf", "-m", "10", "--config", "-", "--aws-sigv4", f"aws:amz:{region}:autoscaling", api]
    for name, value in {"Action": action, "Version": "2011-01-01", **query}.items():
        command += ["--data-urlencode", f"{name}={value}"]
    config = "".join(f'{name} = "{value}"\n' for name, value in options.items())
    return xml.fromstring(subprocess.run(command, input=config, capture_output=True, text=True, check=True).stdout)


def classify_failure(said, age_seconds):
    """The obstacle that a failed launch is."""
    reason = f"EC2 Auto Scaling says: {said}"
    for words, obstacle in passing.items():
        if words in said:
            return obstacle._replace(reason=reason)
    if "in use" in said:
        return Obstacle("the previous machine to release its network interface", None, reason, None)
    remedy = next((text for words, text in remedies.items() if words in said), "See the group's activities")
    if age_seconds > 60 * old_after_minutes:
        return Obstacle(f"another launch: the last one is more than {old_after_minutes} minutes old", None, reason, remedy)
    return Obstacle("another launch", patience, reason, remedy)


def find_machine_or_obstacle():
    """The group's machine, and why there is none; neither if AWS does not answer."""
    if not may_use_role:
        return None, None
    try:
        found = ask("DescribeAutoScalingGroups", **{"AutoScalingGroupNames.member.1": group})
        machine = found.findtext(".//{*}Instances/{*}member/{*}InstanceId")
        if machine is not None:
            return machine, None
        if found.findtext(".//{*}DesiredCapacity") == "0":
            unfence = f"`etcd-cluster unfence {member}`"
            return None, Obstacle(f"{unfence}, which you can run now", None, "It is fenced.", f"Run {unfence}")
        tried = ask("DescribeScalingActivities", AutoScalingGroupName=group).findall(".//{*}Activities/{*}member")
        launches = [each for each in tried if each.findtext("{*}Description", "").startswith("Launching")]
        failed = launches and launches[0].findtext("{*}StatusCode") in ("Failed", "Cancelled")
        said = launches[0].findtext("{*}StatusMessage", "") if failed else ""
        if "Launch" in [each.text for each in found.findall(".//{*}SuspendedProcesses//{*}ProcessName")]:
            return None, Obstacle(
                "its group to resume launching",
                patience,
                f"launching is suspended for its group, by an operator, or by AWS after a day of failures. {said}",
                "When the cause is fixed, run `aws autoscaling resume-processes --scaling-processes Launch "
                f"--region {region} --auto-scaling-group-name {group}`",
            )
        if not said:
            return None, None
        failed_at = launches[0].findtext("{*}EndTime") or launches[0].findtext("{*}StartTime", "")
        return None, classify_failure(said, time.time() - calendar.timegm(time.strptime(failed_at[:19], "%Y-%m-%dT%H:%M:%S")))
    except (OSError, ValueError, KeyError, http.client.HTTPException, subprocess.SubprocessError, xml.ParseError):
        return None, None


def explain_obstacle(obstacle):
    return (
        f"{member} has no machine: {obstacle.reason}\n"
        f"Remedy: {obstacle.remedy}, and then run `pulumi up` again (docs/runbooks/diagnose.md#no-machine-starts)."
    )


def scan():
    """The host keys that the member's sshd shows, and ssh-keyscan's last complaint."""
    # Lines with "#" name the server's version: on standard error before OpenSSH 9.8, then on standard output. Older ones have no -q.
    command = ["ssh-keyscan", "-T", "2", "-t", "ed25519", address]
    done = subprocess.run(command, capture_output=True, text=True)
    keys, complaints = ([line for line in text.splitlines() if line and line[0] != "#"] for text in (done.stdout, done.stderr))
    return [line.partition(" ")[2] for line in keys], "".join(complaints[-1:]).strip()


def main():
    if shutil.which("ssh-keyscan") is None:
        return (
            f"cannot wait for {member}: {socket.gethostname()} has no ssh-keyscan. "
            "Install OpenSSH's client there, and run `pulumi up` again."
        )
    deadline = time.monotonic() + int(seconds)
    other_key, machine, obstacle, asked = False, None, None, None
    # When each kind of obstacle was first seen. AWS's message is no part of the kind, because it may differ at every launch.
    first_seen = {}
    while True:
        keys, complaint = scan()
        if host_key in keys:
            print(json.dumps({"member": member, "sshd": "ready"}))
            return None
        other_key = other_key or bool(keys)
        now = time.monotonic()
        if asked is None or now - asked >= look_every:
            asked = now
            machine, obstacle = find_machine_or_obstacle()
            if obstacle:
                kind = (obstacle.awaited, obstacle.remedy)
                if kind not in first_seen:
                    first_seen[kind] = now
                    limit = "" if obstacle.patience is None else f" up to {obstacle.patience} s"
                    print(f"{member} waits{limit} for {obstacle.awaited}. {obstacle.reason}", file=sys.stderr, flush=True)
                if obstacle.patience is not None and now - first_seen[kind] >= obstacle.patience:
                    return explain_obstacle(obstacle)
                # The machine that follows needs its whole time to boot.
                if obstacle.passes:
                    deadline = now + int(seconds)
        if now >= deadline:
            break
        time.sleep(0.5)
    if obstacle and obstacle.remedy:
        return explain_obstacle(obstacle)
    shown = "another host key" if other_key else f"nothing (ssh-keyscan: {complaint})" if complaint else "nothing"
    return (
        f"{member} ({address}): sshd did not show its host key within {seconds} s; seen: {shown}.\n"
        + (
            "Its machine's boot messages, in which an early \"Failed to start ssh.service\" is harmless: "
            f"`aws ec2 get-console-output --latest --output text --region {region} --instance-id {machine}`"
            if machine
            else f"The activities of its group, {group}, show what happened to its machines."
        )
    )


sys.exit(main())
