#!/usr/bin/env python3
"""Compares service discovery in Quorate and Consul 1.8.7, and writes the tables in docs/dev/measurements.md.

    bench/discovery.py [fanout] [routes] [fleet] [--without-consul] [--no-write]

    fanout  the CPU time for one change to reach many watchers of a large service
    routes  the CPU time of each route of the catalog and of health
    fleet   a large datacenter of simulated agents, and restarts of its servers

Needs Go and Consul: `tools/install-packages clients consul`. Each part starts three servers with mutual TLS and ACLs, and checks their
answers. With any option, the tables are only printed.
"""
import argparse
import datetime
import itertools
import resource
import sys

sys.dont_write_bytecode = True
from datacenter import fanout, fleet, routes, servers  # noqa: E402
from harness.bench import servers as bench  # noqa: E402
from harness.consul.servers import CONSUL  # noqa: E402

PARTS = {"fanout": fanout.table, "routes": routes.table, "fleet": fleet.table}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="select parts (default: all)")
    parser.add_argument("--without-consul", dest="servers", action="store_const", const=[servers.QUORATE], default=[servers.QUORATE, servers.CONSUL],
                        help="measure only Quorate")
    parser.add_argument("--no-write", action="store_true", help="only print the tables")
    parser.add_argument("--rounds", type=int, default=3, help="fanout, fleet: set the number of changes (default: %(default)s)")
    parser.add_argument("--watchers", type=int, default=1000, help="fanout: set the number of watchers (default: %(default)s)")
    parser.add_argument("--instances", type=int, default=1000, help="fanout: set the size of the service (default: %(default)s)")
    parser.add_argument("--hosts", type=int, nargs="+", default=[100, 3000], help="routes: set the sizes of the catalog (default: %(default)s)")
    parser.add_argument("--encoding", choices=["gzip", "identity"], default="gzip", help="routes: set Accept-Encoding (default: %(default)s)")
    parser.add_argument("--only", default="", metavar="TEXT", help="routes: select the paths that contain this text")
    parser.add_argument("--agents", type=int, default=10_000, help="fleet: set the number of hosts (default: %(default)s)")
    parser.add_argument("--consul-agents", type=int, default=2000, help="fleet: limit the number of Consul's hosts (default: %(default)s)")
    parser.add_argument("--flaps", type=float, default=20, help="fleet: set the changes of checks per second (default: %(default)s)")
    parser.add_argument("--seconds", type=int, default=15, help="fleet: set the duration of the steady load (default: %(default)s)")
    options = parser.parse_args()

    fleets = options.agents, options.consul_agents
    if unknown := set(options.parts) - PARTS.keys():
        parser.error(f"no such part: {', '.join(unknown)}")
    if min(options.rounds, options.watchers, options.instances, options.flaps, options.seconds, *options.hosts, *fleets) <= 0:
        parser.error("all numbers must be positive")
    if any(agents % fleet.INSTANCES_PER_SERVICE for agents in fleets) or any(hosts % routes.RACK_HOSTS for hosts in options.hosts):
        parser.error(f"agents come in multiples of {fleet.INSTANCES_PER_SERVICE}, and --hosts of {routes.RACK_HOSTS}")
    if servers.CONSUL in options.servers and not CONSUL.exists():
        parser.error(f"{CONSUL} is not there: tools/install-packages consul")
    return options


def main() -> None:
    options = parse_options()
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))

    flags = [word for word in sys.argv[1:] if word not in PARTS]
    for part in options.parts or PARTS:
        command = " ".join(["bench/discovery.py", part, *flags])
        origin = f"Measured {datetime.date.today()} at commit {bench.commit()} with `{command}`. {bench.machine()}; {descriptors:,} descriptors.\n"
        bench.publish("bench/discovery.py", f"discovery {part}", itertools.chain([origin], PARTS[part](options)), write=not flags)


if __name__ == "__main__":
    main()
