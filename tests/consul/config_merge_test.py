#!/usr/bin/env python3
"""Generates configurations whose settings are repeated and spread over files and flags, and compares their effect with Consul's."""
import json
import random

from harness.cluster import wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import needs_consul, run
from configured import Configured
from discovery import query

NAMES = "abcdef"
# A dict is a block, a list holds the shape of its items, and a tuple holds the choices for a value. A key with "!" is required.
MAP = {name: ("1", "2", "3") for name in "ABC"}
CHECK = {"ttl!": ("1h",), "notes": tuple(NAMES)}
NODE_CHECK = {"name!": tuple("xyz"), **CHECK}
SERVICE = {"name!": tuple(NAMES), "port": (1, 2, 3), "tags": [tuple(NAMES)], "meta": MAP, "weights": {"passing": (2, 3), "warning": (4, 5)},
           "check": CHECK, "checks": [CHECK]}
SETTINGS = {"http_config": {"block_endpoints": [tuple(f"/v1/kv/{name}" for name in NAMES)], "response_headers": MAP}, "node_meta": MAP,
            "datacenter": ("east", "west"), "limits": {"kv_max_value_size": (10, 30)},
            "dns_config": {"node_ttl": ("1s", "2s"), "service_ttl": {"consul": ("3s", "4s"), "*": ("5s", "6s")}, "soa": {"min_ttl": (7, 8)}},
            "acl": {"enabled": (False, True)}, "service": SERVICE, "services": [SERVICE], "check": NODE_CHECK, "checks": [NODE_CHECK],
            "watches": [{"type!": ("nodes",), "handler!": tuple(f"touch {name}.seen" for name in NAMES)}]}


def generate(rng, shape, hcl):
    if isinstance(shape, tuple):
        return json.dumps(rng.choice(shape))
    if isinstance(shape, list):
        return "[" + ", ".join(generate(rng, shape[0], hcl) for _ in range(rng.randrange(3))) + "]"
    members = []
    for key, inner in shape.items():
        name, required = key.rstrip("!"), key.endswith("!")
        most = 1 if hcl and isinstance(inner, dict) else 2  # Consul refuses a repeated block in HCL.
        as_blocks = hcl and isinstance(inner, list) and isinstance(inner[0], dict) and rng.random() < 0.5
        for _ in range(rng.randint(required, most)):
            value = "null" if not hcl and not required and shape is SETTINGS and rng.random() < 0.1 else generate(rng, inner, hcl)
            members.append(f"{name} {generate(rng, inner[0], hcl)}" if as_blocks else f'"{name}" {"=" if hcl else ":"} {value}')
    rng.shuffle(members)
    return "{" + ("\n" if hcl else ",\n").join(members) + "}"


def effect(agent):
    own = agent.get("agent/self")
    return {"blocked": [name for name in NAMES if agent.get(f"kv/{name}").code == 403], "headers": [own.headers.get(name.lower()) for name in MAP],
            "node": (own.good["Meta"], own.good["Config"]["Datacenter"]), "size": [agent.put("kv/size", "x" * size).code for size in (20, 40)],
            "acl": agent.get("acl/policies").code == 401, "watches": sorted(file.name for file in agent.folder.glob("*.seen")),
            "ttls": [[record.ttl for record in query(agent, f"{name}.consul").answer] for name in ("server.node", "consul.service")],
            "negative_ttl": [record.ttl for record in query(agent, "none.node.consul").authority],
            "services": {name: [one[key] for key in ("Port", "Tags", "Meta", "Weights")] for name, one in agent.get("agent/services").good.items()},
            "checks": {name: (one["ServiceID"], one["Notes"]) for name, one in agent.get("agent/checks").good.items()}}


def compare_seed(seed):
    rng, files = random.Random(seed), {"empty.json": "", "empty.hcl": "\n"}
    for name in rng.sample(("10", "9", "A", "a", "a-b"), rng.randint(1, 3)):
        hcl = rng.random() < 0.6
        text = generate(rng, SETTINGS, hcl)
        files[f"{name}.hcl" if hcl else f"{name}.json"] = text[1:-1] if hcl else text
    flags = rng.sample(["-node-meta=A:flag", "-datacenter=flag", "-hcl=" + generate(rng, SETTINGS, True)[1:-1]], rng.randrange(3))
    with Hosts() as hosts:
        agents = [Configured(hosts, real=real) for real in (False, True)]
        for agent in agents:
            for name, text in files.items():
                (agent.files / name).write_text(text)
            agent.launch(*flags)

        def agree():
            ours, theirs = map(effect, agents)
            if ours != theirs:
                raise ValueError({key: (ours[key], theirs[key]) for key in ours if ours[key] != theirs[key]})
            return True
        wait_for("the agents", lambda: all(agent.healthy() for agent in agents))
        wait_for(f"the same effect with seed {seed}", agree)


@needs_consul
def generated_configurations_have_the_same_effect_as_in_consul():
    for seed in range(20, 40):
        compare_seed(seed)


if __name__ == "__main__":
    run([generated_configurations_have_the_same_effect_as_in_consul])
