#!/usr/bin/env python3
"""Tests Traefik's Consul catalog provider with two agents that have the same service file. Skipped if Traefik is not installed."""
import contextlib
import http.client
import json
import os
import pathlib
import sys

from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, wait_for
from harness.consul.servers import SKIPPED, Quorate, run
from discovery import Agent, CheckTarget, running

TRAEFIK = pathlib.Path(os.environ.get("QUORATE_TRAEFIK", ROOT / "build/traefik/bin/traefik"))


def traefik_routes_only_to_the_healthy_one_of_two_equal_hosts():
    with Quorate() as servers, contextlib.ExitStack() as stack:
        targets, agents = [], []
        for name, status in (("a", 201), ("b", 202)):
            target = stack.enter_context(CheckTarget({"/": status}))
            (file := servers.directory / f"{name}.json").write_text(json.dumps({"service": {
                "name": "web", "port": target.port, "tags": ["traefik.enable=true", "traefik.http.routers.web.rule=PathPrefix(`/`)"],
                "check": {"http": f"{target.url}/health", "interval": "1s"}}}))
            targets.append(target)
            agents.append(stack.enter_context(Agent(servers, "--config-file", file, "--leave-on-terminate", name=name)))
        address = f"127.0.0.1:{free_ports(1)[0]}"
        stack.enter_context(running([
            TRAEFIK, f"--entrypoints.web.address={address}", "--global.checknewversion=false", "--global.sendanonymoususage=false",
            f"--providers.consulcatalog.endpoint.address={agents[0].address}", "--providers.consulcatalog.exposedbydefault=false",
            "--providers.consulcatalog.refreshinterval=1s"], servers.directory / "traefik.log"))

        def status():
            with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
                connection.request("GET", "/")
                return connection.getresponse().status

        for healths, expected in (((200, 200), {201, 202}), ((200, 500), {201}), ((500, 200), {202}), ((200, 200), {201, 202})):
            for target, health in zip(targets, healths):
                target.answers["/health"] = health
            wait_for(f"responses from {expected}", lambda: {status() for _ in range(10)} == expected)
        agents[1].stop()
        wait_for("responses from the host that stays", lambda: {status() for _ in range(10)} == {201})


if __name__ == "__main__":
    if not TRAEFIK.exists():
        print("skip: there is no Traefik (tools/install-packages traefik)")
        sys.exit(SKIPPED)
    run([traefik_routes_only_to_the_healthy_one_of_two_equal_hosts])
