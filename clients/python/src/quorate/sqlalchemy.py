"""Lets a session of SQLAlchemy 1.4 or later take part in a transaction.

    with client.begin({"orders": Participant(orders_session), "stock": Participant(stock_session)}) as sale:
        orders_session.add(Order(id=1))
        sale.put("last-order", "1")
"""
import re
from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import scoped_session

from ._databases import Branch, BufferingDatabase, Database, participant_for
from ._key_changes import KeyChanges

__all__ = ["Participant"]

SAVEPOINT_STATEMENT = re.compile(r"(ROLLBACK TO )?SAVEPOINT (\S+)")


class _Savepoints:
    """Takes keys back together with the savepoints of a session and of its connection.

    Both are needed: a session creates its savepoint only with its first statement, and it does not know those of the connection.
    """

    def __init__(self, keys: KeyChanges) -> None:
        self._keys = keys
        self._of_session: dict[Any, int] = {}  # By nested transaction, until it commits.
        self._of_connection: dict[str, int] = {}  # By name.

    def listeners(self, session: Any, connection: Any) -> list[tuple[Any, str, Any]]:
        return [(session, "after_transaction_create", self._on_begin), (session, "after_commit", self._on_commit),
                (session, "after_transaction_end", self._on_end), (connection, "after_cursor_execute", self._on_statement)]

    def _on_begin(self, session: Any, transaction: Any) -> None:
        if transaction.nested:
            self._of_session[transaction] = self._keys.savepoint()

    def _on_commit(self, session: Any) -> None:
        self._of_session.pop(session.get_nested_transaction(), None)

    def _on_end(self, session: Any, transaction: Any) -> None:
        if transaction in self._of_session:
            self._keys.roll_back_to(self._of_session.pop(transaction))

    def _on_statement(self, connection: Any, cursor: Any, statement: str, *_: object) -> None:
        """Reads the statements, because the event for a new savepoint does not have its name."""
        match = SAVEPOINT_STATEMENT.fullmatch(statement)
        if not match:
            return
        is_rollback, name = match.groups()
        if not is_rollback:
            self._of_connection[name] = self._keys.savepoint()
        elif name in self._of_connection:
            self._keys.roll_back_to(self._of_connection[name])


class Participant(BufferingDatabase):
    """A session that is bound to one engine, and is in no transaction. Not thread-safe.

    The transaction flushes and commits the session. Meanwhile, the session's commit() raises an exception. Its rollback(), or a failed flush
    outside begin_nested(), aborts the whole transaction. The rollback of a savepoint also takes back the keys that were changed since.
    """

    def __init__(self, session: Any) -> None:
        self._session = session() if isinstance(session, scoped_session) else session
        self._connection: Any = None
        self._database: Database
        self._listeners: list[tuple[Any, str, Any]] = []
        self._is_preparing = self._is_prepared = self._is_rolled_back = self._is_abandoned = False
        self._rollback_error: Exception | None = None

    def start(self, branch: Branch) -> None:
        session = self._session
        if session.twophase:
            raise ValueError("the session must not have twophase=True")
        if session.in_transaction():
            raise RuntimeError("the session is in a transaction of its own: call its commit() or rollback() first")
        self._is_preparing = self._is_prepared = self._is_rolled_back = self._is_abandoned = False
        self._rollback_error = None

        try:
            self._connection = session.connection()
            self._database = participant_for(self._connection.dialect.name, self._connection.connection.dbapi_connection)
            self._database.start(branch)
        except BaseException:
            session.invalidate()
            raise

        self._listen([(session, "before_commit", self._refuse_commit), (session, "after_begin", self._refuse_other_connection),
                      (self._connection, "rollback", self._roll_back_branch)])

    def follow_savepoints(self, keys: KeyChanges) -> None:
        self._listen(_Savepoints(keys).listeners(self._session, self._connection))

    def flush(self) -> bool:
        has_changes = self._has_changes()
        if has_changes:
            self._session.flush()
        return has_changes

    def prepare(self) -> None:
        if not self._is_rolled_back:
            # This is the first half of Session.commit(): it runs the before_commit hooks, ends the savepoints and flushes.
            self._is_preparing = True
            self._session.get_transaction()._prepare_impl()
        if self._is_rolled_back:
            raise RuntimeError("the session has been rolled back")
        self._is_prepared = True
        self._database.prepare()

    def check_flushed(self) -> None:
        if self._has_changes():
            raise RuntimeError("a hook has changed the session after it was prepared")

    def commit(self) -> None:
        self._database.commit()
        self._remove_listeners()

    def after_commit(self) -> None:
        if self._is_abandoned:
            self._session.dispatch.after_commit(self._session)
        elif self._session.in_transaction():
            self._session.commit()  # The connection has nothing left to commit. This runs the hooks, and returns it to its pool.

    def rollback(self) -> None:
        self._is_prepared = False
        self._roll_back_branch(self._connection)
        self._remove_listeners()
        self._session.rollback()
        if self._rollback_error:
            raise self._rollback_error

    def abandon(self) -> None:
        self._is_abandoned = True
        self._remove_listeners()
        self._session.invalidate()

    def _has_changes(self) -> bool:
        return not self._is_rolled_back and bool(self._session.new or self._session.dirty or self._session.deleted)

    def _refuse_commit(self, session: Any) -> None:
        if not self._is_preparing and not session.in_nested_transaction():
            raise RuntimeError("the session takes part in a transaction of Quorate, which commits it")

    def _refuse_other_connection(self, session: Any, transaction: Any, connection: Any) -> None:
        if connection is not self._connection or self._is_rolled_back:
            raise RuntimeError("the session has been rolled back, or uses a second engine. This statement would be outside the transaction")

    def _roll_back_branch(self, connection: Any) -> None:
        """Runs before SQLAlchemy's own rollback, which the driver would refuse inside a branch."""
        if self._is_prepared:  # Only the decision may end the branch now.
            connection.invalidate()
            return
        if self._is_rolled_back:
            return

        self._is_rolled_back = True
        try:
            self._database.rollback()
        except Exception as error:
            self._rollback_error = error
            connection.invalidate()

    def _listen(self, listeners: list[tuple[Any, str, Any]]) -> None:
        for listener in listeners:
            event.listen(*listener)
            self._listeners.append(listener)

    def _remove_listeners(self) -> None:
        while self._listeners:
            event.remove(*self._listeners.pop())
