"""Commits rows in SQL databases together with keys, using two-phase commit.

The decision is one transaction of the store, so it is made once however often it is sent. After every branch is prepared, only the recorded
decision may end a branch. If the program dies, recovery (`quorate serve --databases`) reads the decision and ends the branches.
"""
import contextlib
import enum
import math
import time
from collections.abc import Callable, Mapping
from types import TracebackType

from ._cluster import Cluster, Effect
from ._databases import Branch, BufferingDatabase, Database
from ._errors import AlreadyCommitted, Code, OutcomeUnknown, PartialRollback, QuorateError, TransactionAborted, TransactionConflict
from ._inline import run_inline
from ._key_changes import KeyChanges
from ._recovery import check_recovery
from ._values import Data, Json, Token, decode_item, has_revision, key_range, new_transaction_id, to_bytes, write_operation

REASON_CHARACTERS_MAX = 200
FLUSH_ROUNDS_MAX = 100
COMPARES_FAILED = "a key has changed, or a token is stale"


class Outcome(enum.Enum):
    COMMITTED = "COMMIT"
    ABORTED = "ABORT"
    UNKNOWN = "UNKNOWN"  # The transaction is undecided, or the store has no record of it.


def outcome_of(response: Json) -> Outcome:
    return {"COMMIT": Outcome.COMMITTED, "ABORT": Outcome.ABORTED}.get(response.get("outcome", ""), Outcome.UNKNOWN)


class Transaction:
    """A transaction over databases and keys. As a context manager, it commits on exit, or rolls back after an exception. Not thread-safe.

    Attributes:
        id: The id to pass to Client.outcome().
        pending: The databases that did not confirm the end of their branch. Their connections are closed, and recovery ends the branches.
    """

    def __init__(self, cluster: Cluster, databases: Mapping[str, Database], id: str | None, limit: float, recovers_itself: bool) -> None:
        """For use by Client only."""
        if not 0 < limit <= 3600:
            raise ValueError("the limit of a transaction is at most an hour")
        run_inline(check_recovery(cluster, databases, recovers_itself))

        self.id = id or new_transaction_id()
        self.pending: list[str] = []
        self._cluster = cluster
        # By twice the limit, recovery has aborted an undecided transaction, and a working store would report that.
        self._decision_deadline = time.monotonic() + 2 * limit
        self._keys = KeyChanges()
        self._started: dict[str, Database] = {}
        self._ended = self._has_committed = False
        body = {"id": self.id, "databases": list(databases), "limit_ms": math.ceil(limit * 1000), "retry": bool(id)}
        begun = run_inline(cluster.call("dtx/begin", body))
        if outcome_of(begun) is Outcome.COMMITTED:
            raise AlreadyCommitted(Code.ALREADY_EXISTS, f"transaction {self.id} has committed before")
        self._reference = {"id": self.id, "attempt": begun.get("attempt", 0)}
        for names in begun.get("branches", ()):
            name = names["database"]
            branch = Branch(int(names["xa_format"]), names["xa_global"], names["xa_qualifier"], names["postgresql_name"], limit)
            self._vote(name, lambda: databases[name].start(branch))
            self._started[name] = databases[name]
        for database in self._started.values():
            if isinstance(database, BufferingDatabase):
                database.follow_savepoints(self._keys)

    def __enter__(self) -> "Transaction":
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if error is not None:
            self.rollback(type(error).__name__)
        elif not self._ended:
            self.commit()

    def get(self, key: Data) -> bytes | None:
        """Returns the key's value, or None. It sees the transaction's own writes, and otherwise repeats its first result.

        If another client changes, creates or deletes the key before the commit, the commit raises TransactionConflict.
        """
        self._check_open()
        key, writes = to_bytes(key), self._keys.writes()
        if key in writes:
            return writes[key]
        if key not in self._keys.reads:
            items = run_inline(self._cluster.call("kv/range", key_range(key, False))).get("kvs")
            self._keys.reads[key] = decode_item(items[0]) if items else None
        item = self._keys.reads[key]
        return item.value if item else None

    def put(self, key: Data, value: Data) -> None:
        self._check_open()
        self._keys.write(to_bytes(key), to_bytes(value))

    def delete(self, key: Data) -> None:
        self._check_open()
        self._keys.write(to_bytes(key), None)

    def expect(self, key: Data, mod_revision: int) -> None:
        """Aborts the transaction unless the key has this mod revision at the commit. Zero means that the key must not exist."""
        self._check_open()
        self._keys.compare(has_revision(key, mod_revision))

    def fence(self, token: Token) -> None:
        """Aborts the transaction unless the token holds its lock at the commit."""
        if token.number <= 0:
            raise ValueError("a token's number is positive")
        self.expect("\0quorate/fence/" + token.lock, token.number)

    def commit(self) -> None:
        """Commits all databases and keys. Raises TransactionAborted if nothing has changed, and OutcomeUnknown if the decision is unknown."""
        self._check_open()
        buffering = {name: database for name, database in self._started.items() if isinstance(database, BufferingDatabase)}
        for _ in range(FLUSH_ROUNDS_MAX):  # The hooks of one flush may add to another participant.
            if not any([self._vote(name, one.flush) for name, one in buffering.items()]):
                break
        for name, database in self._started.items():
            self._vote(name, database.prepare)
        for name, one in buffering.items():
            self._vote(name, one.check_flushed)

        outcome, self._ended = Outcome.UNKNOWN, True  # From here on, rollback() must not touch the branches.
        try:
            outcome, reason = self._decide()
        finally:
            self._end_branches(outcome)
        if outcome is Outcome.ABORTED and reason == COMPARES_FAILED and self._is_conflict():
            raise TransactionConflict(Code.ABORTED, f"transaction {self.id} was aborted: a key that it has read has changed")
        if outcome is Outcome.ABORTED:
            raise TransactionAborted(Code.ABORTED, f"transaction {self.id} was aborted: {reason}")
        if outcome is Outcome.UNKNOWN:
            raise OutcomeUnknown(Code.UNAVAILABLE, f"the outcome of transaction {self.id} is unknown: {reason}")

        with contextlib.ExitStack() as hooks:  # All of them run, even if one raises an exception.
            for one in reversed(buffering.values()):
                hooks.callback(one.after_commit)

    def rollback(self, reason: str = "") -> None:
        """Aborts the transaction, and records `reason` for operators. Does nothing if the transaction has ended.

        Like commit(), it raises PartialRollback if changes may remain in a database.
        """
        if not self._ended:
            # No commit was requested, so the branches may be rolled back even if the store is unreachable.
            try:
                self._end_branches(Outcome.ABORTED)
            finally:
                self._abort(reason)

    def _check_open(self) -> None:
        if self._ended:
            raise RuntimeError("the transaction has already ended")

    def _vote(self, name: str, step: Callable[[], object]) -> object:
        try:
            return step()
        except BaseException as error:
            self.rollback(f"{name}: {error}")
            if not isinstance(error, Exception):
                raise
            raise TransactionAborted(Code.ABORTED, f"transaction {self.id} was aborted: {name}: {error}") from error

    def _decide(self) -> tuple[Outcome, str]:
        writes = [write_operation(key, value) for key, value in self._keys.writes().items()]
        unchanged = [has_revision(key, item.mod_revision if item else 0) for key, item in self._keys.reads.items()]
        body = {**self._reference, "compare": self._keys.compares() + unchanged, "success": writes}
        deadline = max(self._decision_deadline, time.monotonic() + self._cluster.timeout)
        try:
            decided = run_inline(self._cluster.call("dtx/decide", body, Effect.DEDUPLICATED, deadline))
        except QuorateError as error:
            return self._abort(error.message), error.message
        return outcome_of(decided), COMPARES_FAILED if decided.get("compares_failed") else "another client decided it"

    def _is_conflict(self) -> bool:
        """The store does not say which compare has failed. If it is that of expect() or fence(), a retry would fail again."""
        if self._keys.reads and self._keys.compares():
            with contextlib.suppress(QuorateError):
                return bool(run_inline(self._cluster.call("kv/txn", {"compare": self._keys.compares()})).get("succeeded"))
        return bool(self._keys.reads)

    def _abort(self, reason: str) -> Outcome:
        """Returns the recorded outcome, which is a commit if an earlier request has decided so."""
        try:
            body = {**self._reference, "why": reason[:REASON_CHARACTERS_MAX]}
            return outcome_of(run_inline(self._cluster.call("dtx/abort", body)))
        except QuorateError:
            return Outcome.UNKNOWN

    def _end_branches(self, outcome: Outcome) -> None:
        self._ended, self._has_committed, remains = True, outcome is Outcome.COMMITTED, []
        ended: set[str] = set()
        try:
            for name, database in self._started.items() if outcome is not Outcome.UNKNOWN else ():
                with contextlib.suppress(Exception):
                    try:
                        (database.commit if outcome is Outcome.COMMITTED else database.rollback)()
                    except PartialRollback as partial:
                        remains.append(f"{name}: {partial}")
                    ended.add(name)
        finally:
            # This also runs after KeyboardInterrupt or gevent's Timeout, so that no prepared branch goes back to a pool.
            self.pending = [name for name in self._started if name not in ended]
            for name in self.pending:
                with contextlib.suppress(Exception):
                    self._started[name].abandon()

        if remains:
            raise PartialRollback(Code.DATA_LOSS, f"transaction {self.id} was aborted, but changes may remain in " + "; ".join(remains))
