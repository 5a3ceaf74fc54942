"""Helpers for tests that repair, back up or upgrade a cluster with the `quorate` command."""
import json
import subprocess

from cluster import PATIENCE_SECONDS, QUORATE, wait_for


def quorate(*words, at=()):
    endpoints = ["--endpoints", ",".join(member.etcd for member in at)] if at else []
    return subprocess.run([QUORATE, *map(str, words), *endpoints], capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS)


def must(*words, at=()):
    """Runs a command that must succeed, and returns its output. With `at`, it retries, because the members may be electing a leader."""
    def attempt():
        done = quorate(*words, at=at)
        assert at or done.returncode == 0, done.stderr
        if done.returncode != 0:
            raise ValueError(done.stdout + done.stderr)
        return done
    return wait_for(" ".join(map(str, words)), attempt).stdout


def listed(members, field, *flags):
    return {line["name"]: line[field] for line in map(json.loads, must("member", "list", "--json", *flags, at=members).splitlines())}


def well(members, *flags):
    """Waits until all members are caught-up voters and the feature level allows membership changes. Returns the `upgrade check` report."""
    def look():
        report = json.loads(must("upgrade", "check", "--json", *flags, at=members))
        return report["feature_level"] > 1 and report
    return wait_for("all members to be well", look)


def wait_for_words(member, words):
    wait_for(f"{member.name} to say '{words}'", lambda: words in member.log_text())


def ask_for_users(members):
    """Enables authentication, and returns the flags that log in as root."""
    def enabled():
        for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            quorate(*words, at=members)
        return "user name is empty" in quorate("get", "k", at=members).stderr
    wait_for("users to be asked for", enabled)
    return "--user", "root:secret"
