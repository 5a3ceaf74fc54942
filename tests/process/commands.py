"""Helpers for tests that repair, back up or upgrade a cluster with the `quorate` command."""
import json
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, wait_for


def quorate(*words, at=()):
    endpoints = ["--endpoints", ",".join(member.etcd for member in at)] if at else []
    return subprocess.run([QUORATE, *map(str, words), *endpoints], capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS)


def quorate_ok(*words, at=()):
    """Runs a command that must succeed, and returns its output. With `at`, it retries, because the members may be electing a leader."""
    def attempt():
        done = quorate(*words, at=at)
        assert at or done.returncode == 0, done.stderr
        if done.returncode != 0:
            raise ValueError(done.stdout + done.stderr)
        return done
    return wait_for(" ".join(map(str, words)), attempt).stdout


def member_field(members, field, *flags):
    return {line["name"]: line[field] for line in map(json.loads, quorate_ok("member", "list", "--json", *flags, at=members).splitlines())}


def wait_healthy(members, *flags):
    """Waits until all members are caught-up voters. Returns the `upgrade check` report."""
    return wait_for("all members to be healthy", lambda: json.loads(quorate_ok("upgrade", "check", "--json", *flags, at=members)))


def wait_for_log(member, message):
    wait_for(f"{member.name} to say '{message}'", lambda: message in member.log_text())


def enable_auth(members):
    """Enables authentication, and returns the flags that log in as root."""
    def enabled():
        for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            quorate(*words, at=members)
        return "user name is empty" in quorate("get", "k", at=members).stderr
    wait_for("authentication to be enabled", enabled)
    return "--user", "root:secret"
