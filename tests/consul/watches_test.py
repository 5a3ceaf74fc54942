#!/usr/bin/env python3
"""Tests the `watches` in the configuration of `consul agent`."""
import base64
import json

from harness.cluster import wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import needs_consul, quorate_only, run, same
from configured import Configured, recorder
from discovery import CheckTarget, register

SECRET = "11111111-2222-3333-4444-555555555555"
WATCHES = [{"type": "key", "key": "a/b &?"}, {"type": "key", "key": "none", "stale": True}, {"type": "keyprefix", "prefix": "/"},
           {"type": "keyprefix", "prefix": "none"}, {"type": "services", "datacenter": "dc1"}, {"type": "nodes"},
           {"type": "service", "service": "web"}, {"type": "service", "service": "web", "tag": "a"},
           {"type": "service", "service": "web", "tag": ["a", "b"]}, {"type": "service", "service": "web", "passingonly": True}, {"type": "checks"},
           {"type": "checks", "state": "critical"}, {"type": "checks", "service": "web"}, {"type": "event"}, {"type": "event", "name": "one"},
           {"type": "agent_service", "service_id": "web"}]


def comparable(value):
    """Blanks the indexes, hashes and generated ids."""
    if isinstance(value, dict):
        return {key: None if key in ("CreateIndex", "ModifyIndex", "LTime", "ContentHash") or (key == "ID" and len(item) == 36) else comparable(item)
                for key, item in value.items()}
    return [comparable(item) for item in value] if isinstance(value, list) else value


@needs_consul
def handlers_of_all_types_get_the_same_input_as_in_consul():
    with Hosts() as hosts:
        agents = [Configured(hosts, real=real).start() for real in (False, True)]

        def compare():
            for i, watch in enumerate(WATCHES):
                ours, theirs = ([comparable(value) for _, value in agent.calls(str(i))[-1:]] for agent in agents)
                if watch["type"] == "services":  # Consul lists these tags in the random order of a Go map. Quorate sorts them.
                    theirs = [{name: sorted(tags) for name, tags in services.items()} for services in theirs]
                if not ours or ours != theirs:
                    raise ValueError(watch, ours, theirs)
            return True

        for agent in agents:
            agent.put("agent/service/register", {"Name": "web", "Tags": ["a"]}).good
            agent.reload(watches=[{**watch, "args": recorder(i)} for i, watch in enumerate(WATCHES)])
        wait_for("the first calls", compare)
        for agent in agents:
            agent.put("kv/a/b%20%26%3F?flags=3", "x" * 200_000).good
            agent.put("kv/empty").good
            agent.put("agent/service/register", {"Name": "web", "Tags": ["a", "b"], "Check": {"TTL": "1h"}}).good
            register(agent, "other", "127.0.0.1", {"Service": "web"}, Check={"Name": "c", "Definition": {"Timeout": "1s", "Header": {"a": ["b"]}}})
            for count, name in enumerate(("one", "two"), 2):
                agent.put(f"event/fire/{name}", "payload").good
                wait_for("the event", lambda: len(agent.calls(str(WATCHES.index({"type": "event"})))) == count)
            index, entry = wait_for("the key", lambda: agent.calls("0")[1:])[0]
            same(index, entry["ModifyIndex"])
        wait_for("the calls after the changes", compare)


def http_handler_gets_what_the_token_of_its_watch_may_read():
    with Hosts() as hosts, CheckTarget(otherwise=500) as web:
        hosts.token = SECRET
        agent = Configured(hosts).write("acl.json", primary_datacenter="dc1",
                                        acl={"enabled": True, "default_policy": "deny", "tokens": {"master": SECRET, "agent": SECRET}}).start()
        (agent.files / "watches.hcl").write_text("".join(f"""watches {{
            type = "services" token = "{token}" handler_type = "http"
            http_handler_config {{ path = "{web.url}/{token}" timeout = "1m" header {{ x-site = ["a", "b"] }} }}
        }}\n""" for token in (SECRET, "")))
        agent.reload()
        same(wait_for("the call without a token", lambda: web.calls["/"])[0].body, b"{}\n")
        wait_for("the first call", lambda: web.calls[f"/{SECRET}"])
        register(agent, "other", "127.0.0.1", {"Service": "web"})
        call = wait_for("a call after the handler has failed", lambda: web.calls[f"/{SECRET}"][1:])[0]
        same((call.command, call.headers["Content-Type"], call.headers.get_all("X-Site"), call.headers["X-Consul-Token"], json.loads(call.body)),
             ("POST", "application/json", ["a", "b"], None, {"consul": [], "web": []}))
        same(int(call.headers["X-Consul-Index"]), agent.get("catalog/service/web").good[0]["ModifyIndex"])


@quorate_only
def watches_survive_outages_and_reloads_and_repeat_no_event():
    with Hosts() as hosts:
        server = Configured(hosts).start()
        server.put("event/fire/past").good
        watches = [{"type": "key", "key": "a", "args": recorder("key")}, {"type": "event", "args": recorder("event")},
                   {"type": "nodes", "args": ["/nonexistent"]}]
        slow = {"type": "key", "key": "a", "handler": "echo begin >> slow; while [ -e 'consul.d/hold.json' ]; do sleep 0.1; done; echo end >> slow"}
        client = Configured(hosts, server).write("hold.json").write(watches=[*watches, slow]).start()
        values, events = [None], [[]]

        def wait_for_calls():
            wait_for(f"the values {values}", lambda: [entry and base64.b64decode(entry["Value"]) for _, entry in client.calls("key")] == values)
            wait_for(f"the events {events}", lambda: [[event["Name"] for event in batch] for _, batch in client.calls("event")] == events)

        def change(name):
            wait_for_calls()
            server.retry("PUT", "kv/a", name)
            server.put(f"event/fire/{name}").good
            values.append(name.encode())
            events.append([name])
            wait_for_calls()

        change("first")
        server.kill()
        wait_for("the outage", lambda: "the watch's query has failed" in client.log_text())
        server.start()
        change("second")
        client.reload(watches=watches)
        values.append(values[-1])
        events.append([])
        (client.files / "hold.json").unlink()
        wait_for("the removed watch's handler", lambda: "end" in (client.folder / "slow").read_text())
        change("third")
        same((client.folder / "slow").read_text(), "begin\nend\n")
        assert "the watch's handler has failed" in client.log_text()


@quorate_only
def handler_never_overlaps_itself_and_may_leave_a_background_process():
    with Hosts() as hosts:
        watches = [{"type": "key", "key": "a", "handler": "echo begin >> runs; sleep 1; echo end >> runs; (sleep 1; echo x; touch late) &"}]
        agent = Configured(hosts).write(watches=watches).start()
        wait_for("the first call", (agent.folder / "runs").exists)
        agent.reload(watches=watches)
        wait_for("both calls", lambda: (agent.folder / "runs").read_text() == "begin\nend\n" * 2)
        wait_for("the background process", (agent.folder / "late").exists)


if __name__ == "__main__":
    run([handlers_of_all_types_get_the_same_input_as_in_consul, http_handler_gets_what_the_token_of_its_watch_may_read],
        slow=[watches_survive_outages_and_reloads_and_repeat_no_event, handler_never_overlaps_itself_and_may_leave_a_background_process])
