"""Measures the servers' CPU time for one change to reach many watchers of a large service."""
import argparse
import functools
import statistics
import sys
from collections.abc import Iterator

from datacenter import catalog
from datacenter.generator import Delivery, Generator, watcher
from datacenter.servers import CONSUL, QUORATE, Datacenter, require, verdict

PATIENCE_SECONDS = 180
ROUNDS_SECONDS = 20  # No further round starts after this time, because one round can take Consul a minute.
TARGET_RATIO = 1 / 20


def measure(name: str, options: argparse.Namespace) -> tuple[Delivery, int]:
    """Returns the medians of the rounds, and the number of queries that failed and were repeated."""
    with Datacenter(name) as datacenter:
        catalog.create_tokens(datacenter, options.watchers)
        datacenter.put_all(catalog.transactions(catalog.healthy_host(host, ["web"]) for host in range(options.instances)))

        rounds = []
        with Generator(datacenter, [watcher(host, "web") for host in range(options.watchers)], as_agents=False) as generator:
            watching = sum(generator.run("watch", Seconds=PATIENCE_SECONDS))
            require(watching == options.watchers, f"{name} answers only {watching} watchers in {PATIENCE_SECONDS} s: {generator.take_counts()}")
            generator.take_counts()
            for stamp in range(1, options.rounds + 1):
                with datacenter.connect() as client:
                    client.call("GET", "status/leader")  # The handshake is not part of the change.
                    datacenter.wait_until_idle()
                    body = catalog.check_update(catalog.stamped_check(0, "web", stamp))
                    change = functools.partial(client.call, "PUT", "catalog/register", body)
                    rounds.append(generator.deliver(stamp, change, options.instances, PATIENCE_SECONDS, until_idle=True))
                print(f"{name}: {rounds[-1]}", file=sys.stderr)
                if sum(delivery.seconds for delivery in rounds) > ROUNDS_SECONDS:
                    break
            failures = sum(count for event, count in generator.take_counts().items() if event.startswith(("refusal", "failover")))
    medians = (statistics.median(figures) for figures in list(zip(*rounds))[1:])
    return Delivery(min(delivery.watchers for delivery in rounds), *medians), failures


def table(options: argparse.Namespace) -> Iterator[str]:
    measured = {name: measure(name, options) for name in options.servers}
    results = {name: delivery for name, (delivery, _) in measured.items()}
    yield f"| One change, {options.watchers:,} watchers, {options.instances:,} instances | {' | '.join(results)} | target | met |"
    yield "|---" * (len(results) + 3) + "|"
    yield f"| Server CPU, ms | {' | '.join(f'{one.server_cpu_seconds * 1000:,.0f}' for one in results.values())} | | |"
    if len(results) == 2:
        ratio = results[QUORATE].server_cpu_seconds / results[CONSUL].server_cpu_seconds
        met = ratio <= TARGET_RATIO and results[QUORATE].watchers == options.watchers
        yield f"| Server CPU, times Consul's | {ratio:.4f} | 1 | at most {TARGET_RATIO} | {verdict(met)} |"
    yield f"| Watchers reached within {PATIENCE_SECONDS} s | {' | '.join(f'{one.watchers:,}' for one in results.values())} | | |"
    yield f"| Failed queries, which add CPU time | {' | '.join(f'{failures:,}' for _, failures in measured.values())} | | |"
    yield f"| Until the last watcher has it, ms | {' | '.join(f'{one.seconds * 1000:,.0f}' for one in results.values())} | | |"
    yield f"| Bytes per watcher | {' | '.join(f'{one.bytes_per_watcher:,.0f}' for one in results.values())} | | |"
