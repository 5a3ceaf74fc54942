#!/usr/bin/env python3
"""Runs Nomad with workload identities, and OpenTofu with the Consul provider, against Consul's port with ACLs.

`tools/install-packages consul-acl-users` installs them. The suite runs in a network namespace that has only loopback, because Nomad's
client would otherwise probe the metadata addresses of clouds.
"""
import fcntl
import json
import os
import socket
import struct
import subprocess
import sys

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.jwt import Signer, login
from harness.consul.servers import SKIPPED, Quorate, run, same
from discovery import Agent, running, token_file

PROGRAMS = cluster.ROOT / "build/consul-acl-users"

NOMAD_CONFIG = """
data_dir = "{directory}/nomad"
bind_addr = "127.0.0.1"
disable_update_check = true
ports {{
  http = {ports[0]}
  rpc = {ports[1]}
  serf = {ports[2]}
}}
advertise {{
  http = "127.0.0.1"
  rpc = "127.0.0.1"
  serf = "127.0.0.1"
}}
server {{
  enabled = true
  bootstrap_expect = 1
}}
client {{
  enabled = true
  network_interface = "lo"
  cpu_total_compute = 2000
  options = {{ "fingerprint.denylist" = "env_aws,env_azure,env_gce,env_digitalocean", "driver.allowlist" = "raw_exec" }}
}}
plugin "raw_exec" {{
  config {{ enabled = true }}
}}
consul {{
  address = "{consul}"
  token = "{token}"
  service_identity {{
    aud = ["consul.io"]
    ttl = "1h"
  }}
  task_identity {{
    aud = ["consul.io"]
    ttl = "1h"
  }}
}}
"""
NOMAD_JOB = """
job "shop" {
  group "g" {
    network {
      port "http" {}
    }
    service {
      name = "web"
      port = "http"
    }
    task "t" {
      driver = "raw_exec"
      consul {}
      config {
        command = "/bin/sleep"
        args = ["3600"]
      }
      template {
        data = "{{ key \\"greeting\\" }} {{ range service \\"web\\" }}{{ .Name }}{{ end }}"
        destination = "local/page"
        change_mode = "noop"
      }
    }
  }
}
"""
TOFU_CONFIG = """
terraform {
  required_providers {
    consul = { source = "registry.terraform.io/hashicorp/consul" }
  }
}
data "consul_acl_policy" "read_only" { name = "builtin/global-read-only" }
resource "consul_acl_token" "t" {
  policies = [data.consul_acl_policy.read_only.name]
  templated_policies {
    template_name = "builtin/service"
    datacenters = ["dc1"]
    template_variables { name = "web" }
  }
  templated_policies { template_name = "builtin/dns" }
}
resource "consul_acl_role" "r" {
  name = "r"
  templated_policies {
    template_name = "builtin/node"
    template_variables { name = "db" }
  }
}
resource "consul_acl_auth_method" "m" {
  name = "m"
  type = "jwt"
  display_name = "M"
  max_token_ttl = "5m"
  token_locality = "global"
  config_json = jsonencode({ JWTValidationPubKeys = [file("key.pem")], BoundAudiences = ["consul.io"], ClaimMappings = { service = "service" } })
}
resource "consul_acl_binding_rule" "b" {
  auth_method = consul_acl_auth_method.m.name
  selector = "value.service != root"
  bind_type = "templated-policy"
  bind_name = "builtin/service"
  bind_vars { name = "$${value.service}" }
}
"""


def enter_loopback_namespace():
    """Runs this program again in new namespaces. All its processes end with it."""
    if "QUORATE_ISOLATED" not in os.environ:
        unshare = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        if subprocess.run([*unshare, "true"]).returncode != 0:
            print("this machine gives no namespaces")
            sys.exit(SKIPPED)
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, "QUORATE_ISOLATED": "1"})
    assert [name for _, name in socket.if_nameindex()] == ["lo"], socket.if_nameindex()
    set_flags, up = 0x8914, 0x41
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sH22x", b"lo", up))


def program(member, name, *words, **environment):
    done = subprocess.run([PROGRAMS / "bin" / name, *words], env=member.environment | {"HOME": str(member.cluster.directory)} | environment,
                          cwd=member.cluster.directory, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]


def templated_token(member, *templates):
    policies = [{"TemplateName": f"builtin/{name}", "TemplateVariables": {"Name": "host"}} for name in templates]
    return member.put("acl/token", {"TemplatedPolicies": policies}).good["SecretID"]


def nomad_job_logs_in_through_an_agent_for_its_service_and_template():
    with Quorate(acl="deny") as servers, Agent(servers, "--token-file", token_file(servers, servers.token)) as agent:
        member, ports, directory = servers.members[0], free_ports(3), servers.directory
        address = f"127.0.0.1:{ports[0]}"
        (directory / "nomad.hcl").write_text(NOMAD_CONFIG.format(directory=directory, ports=ports, consul=agent.address,
                                                                 token=templated_token(member, "nomad-client", "node")))
        (directory / "job.hcl").write_text(NOMAD_JOB)
        member.put("kv/greeting", "hello").good

        def nomad(*words):
            program(agent, "nomad", *words, NOMAD_ADDR=f"http://{address}")

        def nomad_get(path):
            with Connection(address) as connection:
                return connection.call("GET", path).good

        # As root, Nomad would manage the host's cgroups.
        command = ["unshare", "--map-user=1", "--map-group=1", PROGRAMS / "bin/nomad", "agent", "-config", directory / "nomad.hcl"]
        with running(command, directory / "nomad.log"):
            wait_for("Nomad's keys and node", lambda: nomad_get("/.well-known/jwks.json")["keys"] and nomad_get("nodes"))
            for _ in range(2):  # The second run finds that everything exists.
                nomad("setup", "consul", "-y", "-jwks-url", f"http://{address}/.well-known/jwks.json")
            same(sorted(rule["BindType"] for rule in member.get("acl/binding-rules").good), ["role", "service"])
            nomad("job", "run", "-detach", "job.hcl")
            wait_for("the template", lambda: [page.read_text() for page in directory.glob("nomad/alloc/*/t/local/page")] == ["hello web"])
            same([found["Node"]["Node"] for found in member.get("health/service/web?passing").good], ["host"])
            tokens = member.get("acl/tokens?authmethod=nomad-workloads").good
            same(sorted(json.dumps(token.get("ServiceIdentities") or token["Roles"][0]["Name"]) for token in tokens),
                 ['"nomad-default-tasks"', '[{"ServiceName": "web"}]'])
            nomad("job", "stop", "-detach", "shop")
            wait_for("the logouts", lambda: not member.get("acl/tokens?authmethod=nomad-workloads").good)
            wait_for("the deregistration", lambda: not member.get("health/service/web").good)


def second_opentofu_plan_is_empty():
    with Quorate(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k")
        (servers.directory / "main.tf").write_text(TOFU_CONFIG)
        (servers.directory / "key.pem").write_text(signer.pem)
        wait_for("the built-in policy", lambda: member.get("acl/policy/name/builtin/global-read-only").good)
        program(member, "tofu", "init", "-plugin-dir", PROGRAMS / "plugins")
        program(member, "tofu", "apply", "-auto-approve")
        program(member, "tofu", "plan", "-detailed-exitcode", "-no-color")
        same([login(member, signer.sign(service=name)).code for name in ("web", "root")], [200, 403])
        program(member, "tofu", "destroy", "-auto-approve")
        same((len(member.get("acl/tokens").good), member.get("acl/auth-methods").good), (2, []))


if __name__ == "__main__":
    if not (PROGRAMS / "bin/nomad").exists():
        print("there is no Nomad (tools/install-packages consul-acl-users)")
        sys.exit(SKIPPED)
    enter_loopback_namespace()
    run([nomad_job_logs_in_through_an_agent_for_its_service_and_template, second_opentofu_plan_is_empty])
