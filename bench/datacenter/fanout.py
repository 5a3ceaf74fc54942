"""Measures the servers' CPU time for one change to reach many watchers of a large service."""
import argparse
import functools
import statistics
from collections.abc import Iterator

from datacenter import catalog
from datacenter.generator import Delivery, Generator, watcher
from datacenter.servers import CONSUL, QUORATE, Datacenter, require, verdict

PATIENCE_SECONDS = 180
ROUNDS_SECONDS = 20  # No further round starts after this time, because one round can take Consul a minute.
TARGET_RATIO = 1 / 20


def measure(name: str, options: argparse.Namespace) -> Delivery:
    with Datacenter(name) as datacenter:
        catalog.create_tokens(datacenter, options.watchers)
        datacenter.put_all(catalog.transactions(catalog.healthy_host(host, ["web"]) for host in range(options.instances)))

        rounds = []
        with Generator(datacenter, [watcher(host, "web") for host in range(options.watchers)], as_agents=False) as generator:
            generator.run("watch", Seconds=PATIENCE_SECONDS)
            for stamp in range(1, options.rounds + 1):
                with datacenter.connect() as client:
                    client.call("GET", "status/leader")  # The handshake is not part of the change.
                    datacenter.wait_until_idle()
                    body = catalog.check_update(catalog.stamped_check(0, "web", stamp))
                    change = functools.partial(client.call, "PUT", "catalog/register", body)
                    rounds.append(generator.deliver(stamp, change, options.instances, PATIENCE_SECONDS, until_idle=True))
                require(rounds[-1].watchers == options.watchers, f"{name} reaches only {rounds[-1].watchers} watchers: {generator.take_counts()}")
                if sum(delivery.seconds for delivery in rounds) > ROUNDS_SECONDS:
                    break
    return Delivery(options.watchers, *(statistics.median(figures) for figures in list(zip(*rounds))[1:]))


def table(options: argparse.Namespace) -> Iterator[str]:
    results = {name: measure(name, options) for name in options.servers}
    yield f"| One change, {options.watchers:,} watchers, {options.instances:,} instances | {' | '.join(results)} | target | met |"
    yield "|---" * (len(results) + 3) + "|"
    yield f"| Server CPU, ms | {' | '.join(f'{one.server_cpu_seconds * 1000:,.0f}' for one in results.values())} | | |"
    if len(results) == 2:
        ratio = results[QUORATE].server_cpu_seconds / results[CONSUL].server_cpu_seconds
        yield f"| Server CPU, times Consul's | {ratio:.3f} | 1 | at most {TARGET_RATIO} | {verdict(ratio <= TARGET_RATIO)} |"
    yield f"| Until the last watcher has it, ms | {' | '.join(f'{one.seconds * 1000:,.0f}' for one in results.values())} | | |"
    yield f"| Bytes per watcher | {' | '.join(f'{one.bytes_per_watcher:,.0f}' for one in results.values())} | | |"
