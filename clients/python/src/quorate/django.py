"""A block like Django's atomic(), over several databases and Quorate's keys.

    with quorate.django.atomic(client, {"orders": "default", "stock": "stock"}) as sale:
        Order.objects.create(id=1)
        sale.put("last-order", "1")
"""
import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections, transaction

from ._client import Client
from ._databases import Branch, Database, participant_for
from ._errors import Code, TransactionAborted
from ._key_changes import KeyChanges
from ._transaction import Transaction

__all__ = ["atomic"]


class _Participant:
    """One of Django's connections, inside an atomic block of its own."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._database: Database = participant_for(connection.vendor, connection.connection)
        self.hooks: list[Any] = []  # Those of on_commit(). Django would drop them if the connection were closed after the decision.

    def start(self, branch: Branch) -> None:
        self._database.start(branch)

    def prepare(self) -> None:
        if self._connection.needs_rollback:
            raise RuntimeError("a statement has failed outside a nested block, or set_rollback() was called")
        self.hooks, self._connection.run_on_commit = self._connection.run_on_commit, []
        self._database.prepare()

    def commit(self) -> None:
        self._database.commit()

    def rollback(self) -> None:
        self._connection.needs_rollback = True  # Django then refuses further queries, which would be outside the transaction.
        self._database.rollback()

    def abandon(self) -> None:
        with contextlib.suppress(Exception):
            self._database.abandon()  # Django might only return the connection to its pool.
        self._connection.close()


@contextlib.contextmanager
def atomic(client: Client, using: Sequence[str] | Mapping[str, str], *, id: str | None = None, limit: float = 30.0,
           recovers_itself: bool = False) -> Iterator[Transaction]:
    """Commits the databases and the keys at the end of the block, or rolls them back after an exception. It also works as a decorator.

    The hooks of on_commit() run only after a commit. A nested block is a savepoint in its databases, and so is Django's own atomic(). The
    rollback of a savepoint takes back the keys too.

    Args:
        using: The aliases of the databases. If recovery's configuration has other names for them, a mapping from those names to the aliases.
        id: As for Client.begin(), like `limit` and `recovers_itself`. A nested block ignores them.
    """
    if isinstance(using, str) or not using:
        raise TypeError("`using` is a list of aliases")
    aliases = using if isinstance(using, Mapping) else {alias: alias for alias in using}
    databases = {name: connections[alias] for name, alias in aliases.items()}

    open_blocks: list[Transaction | None] = [getattr(connection, "quorate_transaction", None) for connection in connections.all()]
    enclosing = next((block for block in open_blocks if block), None)
    if enclosing and any(getattr(connection, "quorate_transaction", None) is not enclosing for connection in databases.values()):
        raise transaction.TransactionManagementError("a nested block can use only the databases of the outermost one")
    if enclosing and enclosing._cluster is not client._core().cluster:
        raise transaction.TransactionManagementError("a nested block must use the client of the outermost one")

    with _nested(enclosing, databases) if enclosing else _outermost(client, databases, id, limit, recovers_itself) as block:
        yield block


@contextlib.contextmanager
def _nested(enclosing: Transaction, databases: Mapping[str, Any]) -> Iterator[Transaction]:
    with contextlib.ExitStack() as blocks:
        for connection in databases.values():
            blocks.enter_context(transaction.atomic(using=connection.alias))
        yield enclosing

        # Django would take back only that database's part, and in silence.
        if any(connection.needs_rollback for connection in databases.values()):
            raise TransactionAborted(Code.ABORTED, "the nested block was rolled back: a statement has failed, or set_rollback() was called")


@contextlib.contextmanager
def _outermost(client: Client, databases: Mapping[str, Any], id: str | None, limit: float, recovers_itself: bool) -> Iterator[Transaction]:
    for connection in databases.values():
        if connection.in_atomic_block or not connection.get_autocommit():
            raise transaction.TransactionManagementError(f"{connection.alias} is in a transaction of its own, for example by ATOMIC_REQUESTS")

    # Django's own blocks turn inner ones into savepoints, and collect the hooks. At their end, they find nothing left to commit.
    with contextlib.ExitStack() as blocks:
        for connection in databases.values():
            blocks.enter_context(transaction.atomic(using=connection.alias))
            blocks.callback(setattr, connection, "quorate_transaction", None)
        participants = {name: _Participant(connection) for name, connection in databases.items()}
        with client.begin(participants, id=id, limit=limit, recovers_itself=recovers_itself) as block:
            for connection in databases.values():
                connection.quorate_transaction = block
                _follow_savepoints(connection, block._keys, blocks)
            if DEFAULT_DB_ALIAS not in [connection.alias for connection in databases.values()]:
                outsider = connections[DEFAULT_DB_ALIAS]
                _defer_hooks(outsider, list(databases.values()), blocks)
                _follow_savepoints(outsider, block._keys, blocks)
                _follow_outermost_blocks(outsider, block._keys, blocks)
            yield block

        with contextlib.suppress(Exception):  # The outcome stands, even if a connection has broken since.
            blocks.close()

    # The hooks have waited until every connection has left its block.
    if block._has_committed:
        for name, connection in databases.items():
            connection.run_on_commit = participants[name].hooks
            connection.run_and_clear_commit_hooks()


def _override(connection: Any, method: Callable[..., object], until: contextlib.ExitStack) -> None:
    """Replaces the method of that name in one connection, which belongs to this thread. Django has no signals for these calls."""
    name = method.__name__
    if name in vars(connection):  # Somebody else has replaced it too.
        until.callback(setattr, connection, name, getattr(connection, name))
    else:
        until.callback(delattr, connection, name)
    setattr(connection, name, method)


def _follow_savepoints(connection: Any, keys: KeyChanges, until: contextlib.ExitStack) -> None:
    """Makes each rollback to a savepoint take back the later changes to `keys`."""
    create, roll_back = connection.savepoint, connection.savepoint_rollback
    savepoints: dict[str, int] = {}

    def savepoint() -> str:
        name: str = create()
        savepoints[name] = keys.savepoint()
        return name

    def savepoint_rollback(sid: str) -> None:
        roll_back(sid)
        if sid in savepoints:
            keys.roll_back_to(savepoints[sid])

    _override(connection, savepoint, until)
    _override(connection, savepoint_rollback, until)


def _follow_outermost_blocks(outsider: Any, keys: KeyChanges, until: contextlib.ExitStack) -> None:
    """On a connection that takes no part, atomic() can be a transaction instead of a savepoint. Its rollback takes back keys too."""
    switch, roll_back = outsider.set_autocommit, outsider.rollback
    start: int | None = None

    def set_autocommit(autocommit: bool, force_begin_transaction_with_broken_autocommit: bool = False) -> None:
        nonlocal start
        switch(autocommit, force_begin_transaction_with_broken_autocommit)
        start = keys.savepoint() if force_begin_transaction_with_broken_autocommit else None  # Only atomic() sets it.

    def rollback() -> None:
        if start is not None:
            keys.roll_back_to(start)
        roll_back()

    _override(outsider, set_autocommit, until)
    _override(outsider, rollback, until)


def _defer_hooks(outsider: Any, participants: Sequence[Any], until: contextlib.ExitStack) -> None:
    """Makes the hooks of a connection that takes no part wait for the participants too. Django would run them at once."""
    registers = [connection.on_commit for connection in (outsider, *participants)]

    def on_commit(func: Callable[[], object], *arguments: object, **options: object) -> None:
        remaining = len(registers)

        def run_after_last_commit() -> None:
            nonlocal remaining
            remaining -= 1
            if remaining == 0:
                func()

        for register in registers:
            register(run_after_last_commit, *arguments, **options)

    _override(outsider, on_commit, until)
