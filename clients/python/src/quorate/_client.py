"""The public methods of the client."""
import math
import os
import ssl
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

from ._cache import Cache, Group
from ._cluster import Cluster, Credentials
from ._consul import ConsulCluster
from ._core import Core
from ._databases import Database
from ._draft import Draft, transact
from ._http import Endpoint
from ._inline import run_inline
from ._lock import Lock, Mutex, OnChange, thread_number
from ._loop import Listener, clean_up, run
from ._once_per import OncePer
from ._profile import read_profile
from ._recipes import Job, Lead, Recipe, Turn, running_recipe
from ._registration import Registration
from ._scan import Scan
from ._services import OnInstances, ServiceFollower, ServiceRegistration
from ._share import PartitionToken, Share
from ._tickets import LockOptions
from ._transaction import Outcome, Transaction, outcome_of
from ._values import Data, Event, Fence, KeyValue, Leader, Listing, Token, decode_listing, fence_text, key_range
from ._watch import Watch, WatchStream

T = TypeVar("T")


def _close_idle_connections(cores: dict[int, Core]) -> None:
    core = cores.get(os.getpid())
    while core:
        core.cluster.pool.keeps_idle = False
        core.cluster.pool.close_idle()
        core = core.consul


def _parse_endpoints(endpoints: str | Sequence[str], tls: ssl.SSLContext | None) -> list[Endpoint]:
    return [Endpoint(address.strip(), tls) for address in (endpoints.split(",") if isinstance(endpoints, str) else endpoints)]


class Client:
    """A client of one Quorate cluster. Any number of threads may share it. As a context manager, it is closed on exit.

    A failed request raises QuorateError. A write is sent again only if that cannot apply it twice; otherwise it raises OutcomeUnknown.

    Args:
        endpoints: The members, as a list or separated by commas: "host:2379" or "https://host:2379". The first request connects.
        profile: A file from `quorate credentials create`. It supplies `tls`, and the endpoints, the space and the token unless they are given.
            Without it and without endpoints, the variable QUORATE_PROFILE names the file.
        space: The space to use. By default, the one that the endpoints serve.
        user: The user to log in as, with `password`. Auth tokens are renewed automatically.
        tls: The CA and the client's certificate. If it is set, endpoints without a scheme use TLS.
        timeout: The seconds that a request may take, including failover.
        credentials: Returns a user and a password for each login, in place of `user` and `password`. It runs on another thread.
        end_recipes_on_refusal: Let a refusal end lead(), share(), once_per() and observe() also after their start.
        consul_endpoints: The members' Consul ports, such as "host:8500". register_service() and follow_service() need them.
        consul_token: The token for those ports, if they have ACLs.
    """

    def __init__(self, endpoints: str | Sequence[str] = (), *, profile: str | os.PathLike[str] = "", space: str = "", user: str = "",
                 password: str = "", tls: ssl.SSLContext | None = None, timeout: float = 5.0, credentials: Credentials | None = None,
                 end_recipes_on_refusal: bool = False, consul_endpoints: str | Sequence[str] = (), consul_token: str = "") -> None:
        if not endpoints and not profile:
            profile = os.environ.get("QUORATE_PROFILE", "")
        if profile:
            settings = read_profile(profile)
            endpoints, space, tls = endpoints or settings.endpoints, space or settings.space, settings.tls
            consul_endpoints, consul_token = consul_endpoints or settings.consul_endpoints, consul_token or settings.consul_token
        if not endpoints:
            raise ValueError("a client needs at least one endpoint, or a profile")
        if not (consul_token.isascii() and consul_token.isprintable()):
            raise ValueError("a Consul token has only printable ASCII characters")

        self._endpoints = _parse_endpoints(endpoints, tls)
        self._consul_endpoints, self._consul_token = _parse_endpoints(consul_endpoints or (), tls), consul_token
        self._space, self._timeout = space, timeout
        self._credentials: dict[str, tuple[str, str] | Credentials] = {space: credentials or (user, password)} if credentials or user else {}
        self._end_recipes_on_refusal = end_recipes_on_refusal
        self._cores: dict[int, Core] = {}  # By process id.
        weakref.finalize(self, _close_idle_connections, self._cores).atexit = False

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Withdraws waiters, closes the recipes, and cancels open requests and watches.

        Other locks that are still held are lost, and end with their TTL, because their holders may still be running.
        """
        clean_up(self._core().close(wait=not self._is_own_recipe_calling()))

    # Recipes

    def mutex(self, name: str, *, ttl: int = 10, owner: str = "", reentrant: bool = False, max_hold: float = math.inf) -> Mutex:
        """Returns a reusable lock, without acquiring it. After `max_hold` seconds, a grant is lost, and is released soon afterwards."""
        return Mutex(lambda: self._core().tickets, LockOptions(name, ttl, owner, max_hold=max_hold), reentrant)

    def lead(self, name: str, value: str, function: Callable[[Turn], object], *, ttl: int = 10) -> Recipe:
        """Runs `function` on another thread whenever this process leads. It should return when Turn.stop is set, and resigns by returning."""
        return Lead(self._core(), LockOptions(name, ttl, value), Job(function))._start_blocking(None)

    def share(self, name: str, partitions: int, run: Callable[[int, PartitionToken], object], *, ttl: int = 10, owner: str = "",
              timeout: float = math.inf) -> Share:
        """Joins the workers that share the partitions 0 to `partitions` - 1. Returns once this process is a worker.

        Args:
            partitions: From 1 to 16,384. If the other workers have passed another number, this call fails.
            run: Called with each partition of this worker and its token, on a thread of its own. It should return when `token.stop` is set.
                If it ends sooner, it is called again after a pause.
            owner: Describes the worker to operators, in at most 256 bytes.
        """
        return Share(self._core(), LockOptions(name, ttl, owner, partitions=partitions), Job(run))._start_blocking(timeout)

    def observe(self, name: str) -> Iterator[Leader | None]:
        """Yields the leader, or None for a vacancy, and then each change until the client is closed. A short-lived state may be skipped."""
        state: list[Leader | None] = []
        while state := run(self._core().observe(name, state)):
            yield state[0]

    def once_per(self, name: str, period: float, function: Callable[[Turn], object], *, ttl: int = 10, offset: float = 0.0,
                 repeat_interrupted: bool = False) -> Recipe:
        """Runs `function` on another thread in each period of that many seconds, unless another process has claimed the period.

        Args:
            offset: The seconds by which each period begins later. Periods count from 1970 in UTC, by the cluster's clock.
            repeat_interrupted: Run again in the same period if the last run was told to stop before it had returned.
        """
        return OncePer(self._core(), LockOptions(name, ttl), Job(function), period, offset, repeat_interrupted)._start_blocking(None)

    def register(self, key: Data, value: Data = b"", *, ttl: int = 10, timeout: float = math.inf) -> Registration:
        """Writes a key, and keeps it until the registration is closed, or for at most `ttl` seconds after this process dies."""
        return Registration(self._core(), key, value, ttl)._start_blocking(timeout)

    def cache(self, prefix: Data, *, on_change: Callable[[Event], object] | None = None, timeout: float = math.inf) -> Cache:
        """Lists the keys with the prefix, and keeps that copy current. `on_change` gets those keys and each change, on another thread."""
        return Cache(self._core(), prefix, Listener(on_change) if on_change else None)._start_blocking(timeout)

    def group(self, prefix: Data, *, on_change: Callable[[Event], object] | None = None, timeout: float = math.inf) -> Group:
        """Like cache(), for keys that processes register."""
        return Group(self._core(), prefix, Listener(on_change) if on_change else None)._start_blocking(timeout)

    def register_service(self, name: str, port: int, *, address: str = "", tags: Iterable[str] = (), meta: Mapping[str, str] | None = None,
                         ttl: int = 10, timeout: float = math.inf) -> ServiceRegistration:
        """Adds an instance of a service, and keeps it until the registration is closed. Returns once the instance is registered.

        Args:
            address: Where others reach the instance. The default is this process's address, as the cluster sees it.
            ttl: The seconds that the instance stays healthy after this process dies, from 2 to 86,400.
        """
        return ServiceRegistration(self._core(), name, port, address, tags, meta, ttl)._start_blocking(timeout)

    def follow_service(self, name: str, *, tag: str = "", on_change: OnInstances | None = None, timeout: float = math.inf) -> ServiceFollower:
        """Lists the healthy instances of a service, and keeps that list current.

        Args:
            tag: Count only the instances that have this tag.
            on_change: Gets the first list and then each different one, on another thread. If it is slow, it skips to the newest list.
        """
        return ServiceFollower(self._core(), name, tag, on_change, Listener)._start_blocking(timeout)

    # Locks

    def lock(self, name: str, *, ttl: int = 10, wait: float | None = None, owner: str = "", shared: bool = False, permits: int | None = None,
             on_change: OnChange = None, detect_deadlocks: bool = True) -> Lock:
        """Waits in the lock's queue, and returns the granted lock. Locks are not reentrant.

        Args:
            ttl: The seconds that the lock stays held after this process dies, from 2 to 86,400.
            wait: The longest wait in seconds, after which LockBusy is raised. Zero only tries. By default, there is no limit.
            owner: Describes the holder to operators, in at most 256 bytes.
            shared: Take the lock as one of any number of readers.
            permits: Take one permit of a semaphore that has this many. All concurrent users must pass the same number.
            on_change: Called with IN_DOUBT, HELD again, or LOST, on a thread of its own.
            detect_deadlocks: Attribute the lock to the calling thread. Pass False if another thread will release it.
        """
        options = LockOptions(name, ttl, owner, shared, permits)
        return Lock(self._core().tickets, options, math.inf if wait is None else wait, on_change, thread_number() if detect_deadlocks else 0)

    def campaign(self, name: str, value: str, *, ttl: int = 10, wait: float | None = None, on_change: OnChange = None,
                 detect_deadlocks: bool = True) -> Lock:
        """Waits until this client leads the election. Other clients can read `value`. Release the lock to resign."""
        return self.lock(name, ttl=ttl, wait=wait, owner=value, on_change=on_change, detect_deadlocks=detect_deadlocks)

    def leader(self, name: str) -> Leader | None:
        """Returns the current leader of the election, or None."""
        return run(self._core().leader(name))

    def next_leader(self, name: str, after: Leader | None = None, *, timeout: float = math.inf) -> Leader:
        """Waits for a leader that was elected after `after`, or for any leader. A short-lived leader may be skipped."""
        return run(self._core().next_leader(name, after, timeout))

    def guard(self, lock: str, prefix: Data) -> None:
        """Makes every further write to a key with the prefix need a valid token of the lock."""
        run_inline(self._core().guard(lock, prefix))

    def holds(self, token: Token) -> bool:
        """Asks the cluster whether the token still holds its lock. False is final, whereas True may be outdated at once."""
        return run_inline(self._core().holds(token))

    # Keys

    def get(self, key: Data) -> KeyValue | None:
        return run_inline(self._core().get(key))

    def get_prefix(self, prefix: Data) -> Listing:
        return decode_listing(run_inline(self._core().cluster.call("kv/range", key_range(prefix, True))))

    def scan(self, prefix: Data) -> Scan:
        """Iterates over the keys with the prefix as they were at its first step. Unlike get_prefix(), it reads them in pages."""
        return Scan(self._core().cluster, prefix)

    def put(self, key: Data, value: Data, *, ttl: float | None = None, fence: Fence = None) -> int:
        """Writes a key, and returns its new mod revision. Raises Fenced if a token in `fence` is stale.

        Args:
            ttl: The seconds after which the key is deleted, rounded up to a whole number. Nothing renews it.
        """
        return run_inline(self._core().put(key, value, ttl, fence_text(fence)))

    def increment(self, key: Data, by: int = 1, *, fence: Fence = None) -> int:
        """Atomically adds to the decimal 64-bit integer in a key, and returns the sum. A missing key counts as 0.

        A restore lowers the value, so it is not a unique id. Another value or an overflow fails with FAILED_PRECONDITION.
        """
        return run_inline(self._core().increment(key, by, fence_text(fence)))

    def delete(self, key: Data, *, fence: Fence = None) -> bool:
        """Deletes a key, and returns whether it existed."""
        return run_inline(self._core().delete(key, fence_text(fence)))

    def delete_prefix(self, prefix: Data, *, fence: Fence = None) -> int:
        """Atomically deletes the keys with the prefix, and returns their number. The prefix must not be empty."""
        return run_inline(self._core().delete_prefix(prefix, fence_text(fence)))

    def compare_and_swap(self, key: Data, mod_revision: int, value: Data, *, fence: Fence = None) -> bool:
        """Writes a key only if it has this mod revision, and returns whether it did. Zero means that the key must not exist."""
        return run_inline(self._core().compare_and_swap(key, mod_revision, value, fence_text(fence)))

    def watch(self, key: Data, *, prefix: bool = False, from_revision: int = 0) -> Watch:
        """Starts to watch a key or a prefix. By default, the watch reports the changes after this call."""
        return Watch(WatchStream(self._core().cluster, key_range(key, prefix), from_revision))

    # Transactions

    def transact(self, function: Callable[[Draft], T], *, timeout: float = 30.0) -> T:
        """Runs `function`, commits its writes in all spaces atomically, and returns its result.

        If a key that it read has changed, `function` runs again, so it should have no other effects. If it raises an exception, nothing is
        written. Raises TransactionAborted if conflicts use up the timeout.
        """
        return transact(self._core().cluster, function, timeout, threading.Event())

    def sign_in(self, space: str, user: str, password: str) -> None:
        """Logs in to another space, for that space's keys in transact()."""
        run(self._core().cluster.sign_in(space, user, password))

    def begin(self, databases: Mapping[str, Database], *, id: str | None = None, limit: float = 30.0, recovers_itself: bool = False) -> Transaction:
        """Starts a transaction in each database. Then run statements on the connections, but do not commit or roll back there.

        Args:
            databases: The participants, under their names in recovery's configuration.
            id: Milliseconds since 1970, a dash, and 1 to 22 letters or digits. An id commits at most once, and then raises AlreadyCommitted.
            limit: The seconds after which recovery may abort the transaction.
            recovers_itself: Begin even if no recovery was ever set up for a database. You must then end the branches that a crash leaves there.
        """
        return Transaction(self._core().cluster, databases, id, limit, recovers_itself)

    def outcome(self, transaction_id: str) -> Outcome:
        """Returns the outcome of a transaction that begin() started. The store keeps outcomes for a day."""
        return outcome_of(run_inline(self._core().cluster.call("dtx/get", {"id": transaction_id})))

    def _core(self) -> Core:
        """A forked child gets connections and sessions of its own."""
        process = os.getpid()
        if process not in self._cores:
            cluster = Cluster(self._endpoints, self._space, self._timeout, self._credentials)
            consul = Core(ConsulCluster(self._consul_endpoints, self._consul_token, self._timeout), False) if self._consul_endpoints else None
            self._cores.setdefault(process, Core(cluster, self._end_recipes_on_refusal, consul))
        return self._cores[process]

    def _is_own_recipe_calling(self) -> bool:
        recipe = running_recipe.get()
        return recipe is not None and recipe._core is self._core()
