"""Makes sure that somebody ends the branches that a crash leaves in a database. docs/dev/client-libraries.md has the rules."""
import asyncio
import time
from collections.abc import Collection

from ._cluster import Cluster
from ._errors import Code, QuorateError
from ._inline import move_to_loop
from ._values import decode_listing, encode, key_range

COMMON_PREFIX = "quorate/dtx/recover"
RECOVERED_PREFIX = "quorate/dtx/recovered/"
RECOVERED_BY_CALLER_PREFIX = "quorate/dtx/recovered-by-caller/"
REPORT_KEY = "quorate/dtx/recovering"
WAIT_SECONDS, POLL_SECONDS = 10.0, 0.2


async def check_recovery(cluster: Cluster, databases: Collection[str], recovers_itself: bool) -> None:
    """Raises an error if no recovery was ever set up for a database. Once a database has passed, the store is not asked again."""
    for name in databases:
        if (name, recovers_itself) in cluster.recovery_checks:
            continue
        if recovers_itself:
            await cluster.call("kv/put", {"key": encode(RECOVERED_BY_CALLER_PREFIX + name)})
        elif not await _has_recovery(cluster, name):
            raise QuorateError(Code.FAILED_PRECONDITION,
                               f"no recovery was ever set up for the database {name}, so a crash could leave half a commit: list it in the "
                               "members' --databases file, or pass recovers_itself=True if you end its prepared branches yourself")
        cluster.recovery_checks.add((name, recovers_itself))


async def _has_recovery(cluster: Cluster, database: str) -> bool:
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        found = decode_listing(await cluster.call("kv/range", {**key_range(COMMON_PREFIX, True), "keys_only": True}))
        keys = [item.key.decode(errors="replace") for item in found.items]
        if any(key.startswith(RECOVERED_PREFIX) for key in keys):
            return RECOVERED_PREFIX + database in keys
        if REPORT_KEY in keys:  # A recovery of version 0.9.0 writes only its report.
            return True
        if time.monotonic() >= deadline:
            return False

        await cluster.call("dtx/list", {"limit": 1})  # This creates the ledger, by which the members' recovery finds a space.
        await move_to_loop()
        await asyncio.sleep(POLL_SECONDS)
