"""Lets PostgreSQL, MariaDB and MySQL take part in a Transaction, over the program's own DB-API connections."""
import abc
import contextlib
import dataclasses
import math
import sys
from collections.abc import Callable
from typing import Any, Protocol

from ._errors import Code, PartialRollback
from ._key_changes import KeyChanges

POSTGRESQL_IDLE, POSTGRESQL_IN_TRANSACTION = 0, 2
MARIADB_INCOMPLETE_ROLLBACK = 1196
# Returns the statements for the start of a branch, and those for its end. The query runs before the transaction, whose snapshot it would take.
# - The first lower the session's timeouts. No database can detect a deadlock that spans two of them, so lock waits end after half of the limit.
# - The second put the session's role back, because only the role that prepares a branch can end it. Deferred triggers still get the program's.
POSTGRESQL_STATEMENTS = """
    SELECT string_agg(format('SET LOCAL %s = %s', name,
                             least(nullif((extract(epoch FROM current_setting(name)::interval) * 1000)::bigint, 0), most)), '; '),
           format('SET CONSTRAINTS ALL IMMEDIATE; SET role = %L', current_setting('role'))
    FROM (VALUES ('lock_timeout', {0} / 2 + 1), ('statement_timeout', {0}), ('idle_in_transaction_session_timeout', {0})) AS timeouts(name, most)"""


@dataclasses.dataclass(frozen=True)
class Branch:
    """Names one database's share of a transaction."""

    xa_format: int
    xa_global: str
    xa_qualifier: str
    postgresql_name: str
    limit: float  # The transaction's time limit, in seconds.


class Database(Protocol):
    """A participant in two-phase commit. Each method raises an exception if it fails."""

    def start(self, branch: Branch) -> None:
        """Starts the branch. If this fails, it leaves the connection as it was."""

    def prepare(self) -> None:
        """Makes sure that the branch can be committed, even if the program or the database crashes."""

    def commit(self) -> None:
        """Commits the prepared branch."""

    def rollback(self) -> None:
        """Rolls the branch back, whether or not it is prepared. Afterwards, it raises PartialRollback if changes may remain."""

    def abandon(self) -> None:
        """Closes the connection, and so leaves the branch to recovery."""


class BufferingDatabase(Database, abc.ABC):
    """A participant whose framework holds changes back, and has hooks that may use the other participants."""

    @abc.abstractmethod
    def follow_savepoints(self, keys: KeyChanges) -> None:
        """Makes each rollback to a savepoint take back the later changes to `keys`, until the branch ends."""

    @abc.abstractmethod
    def flush(self) -> bool:
        """Sends the changes to the database, and returns whether there were any."""

    @abc.abstractmethod
    def check_flushed(self) -> None:
        """Raises an exception if a change has come too late for the prepared branch."""

    @abc.abstractmethod
    def after_commit(self) -> None:
        """Runs the hooks, once all branches have been committed or left to recovery."""


def _execute(connection: Any, statement: str, **options: object) -> Any:
    """Returns the first row, or None."""
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement, **options)
        return cursor.fetchone() if cursor.description else None


class PostgreSQL:
    """A connection of psycopg 3 or psycopg2. The server needs max_prepared_transactions above 0.

    The branch is a two-phase transaction of the driver, which therefore refuses the program's commit() and rollback().
    """

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._is_psycopg2 = not hasattr(connection, "pgconn")
        # With prepare_threshold=0, psycopg 3 would prepare each text, which fails for one with several statements.
        self._options = {} if self._is_psycopg2 else {"prepare": False}
        self._name = self._quoted_name = self._restore_role = ""
        self._is_prepared = self._is_verified = self._autocommit = False

    def start(self, branch: Branch) -> None:
        connection = self._connection
        if connection.info.transaction_status != POSTGRESQL_IDLE:
            raise RuntimeError("the connection is closed, or in a transaction of its own")
        self._name, self._quoted_name = branch.postgresql_name, "'" + branch.postgresql_name.replace("'", "''") + "'"
        self._is_prepared = self._is_verified = False
        self._autocommit = connection.autocommit

        try:
            connection.autocommit = True
            with contextlib.closing(self._plain_cursor()) as cursor:
                cursor.execute(POSTGRESQL_STATEMENTS.format(math.ceil(branch.limit * 1000)), **self._options)
                timeouts, self._restore_role = cursor.fetchone()
            connection.autocommit = False
            connection.tpc_begin(self._name)
            self._execute(f"{timeouts}; SET LOCAL quorate.branch = {self._quoted_name}; SET quorate.committed = {self._quoted_name}")
        except BaseException:
            with contextlib.suppress(Exception):
                connection.tpc_rollback()
            with contextlib.suppress(Exception):
                connection.autocommit = self._autocommit
            raise

    def prepare(self) -> None:
        # PREPARE TRANSACTION reports no error if the transaction has failed or ended. This query detects both.
        self._is_verified = self._names_branch("quorate.branch")
        if not self._is_verified:
            raise RuntimeError("the program has ended the transaction itself")

        self._execute(self._restore_role)
        if self._is_psycopg2:
            self._connection.tpc_prepare()
        else:  # After a failed tpc_prepare(), as for a deferred constraint, psycopg 3 could never leave the transaction.
            self._execute(f"PREPARE TRANSACTION {self._quoted_name}")
        self._is_prepared = True

    def commit(self) -> None:
        self._end(self._connection.tpc_commit)

    def rollback(self) -> None:
        connection = self._connection
        if self._is_verified:
            self._end(connection.tpc_rollback)
            return
        if connection.closed == 1 and not getattr(connection, "broken", False):
            raise PartialRollback(Code.DATA_LOSS, "the program has closed the connection, and may have committed before")

        # After a ROLLBACK in the program's SQL, psycopg2 commits the further statements one by one.
        status = connection.info.transaction_status
        has_ended = status == POSTGRESQL_IDLE or (status == POSTGRESQL_IN_TRANSACTION and not self._names_branch("quorate.branch"))
        connection.tpc_rollback()
        connection.autocommit = True
        has_ended = has_ended or self._names_branch("quorate.committed")  # This setting survives only a commit.
        connection.autocommit = self._autocommit
        if has_ended:
            raise PartialRollback(Code.DATA_LOSS, "the program has ended the transaction itself")

    def abandon(self) -> None:
        self._connection.close()

    def _execute(self, statement: str) -> Any:
        return _execute(self._connection, statement, **self._options)

    def _plain_cursor(self) -> Any:
        """Returns a cursor whose rows are tuples, whatever the program has chosen for the connection."""
        if self._is_psycopg2:
            return self._connection.cursor(cursor_factory=sys.modules["psycopg2.extensions"].cursor)
        return self._connection.cursor(row_factory=lambda _: tuple)

    def _names_branch(self, setting: str) -> bool:
        return bool(self._execute(f"SELECT 1 WHERE current_setting('{setting}', true) = {self._quoted_name}"))

    def _end(self, end: Callable[..., None]) -> None:
        if self._is_prepared and not self._is_psycopg2:
            self._connection.tpc_rollback()  # This sends nothing. It only tells the driver that it is in no transaction.
            end(self._name)
        else:
            end()
        self._connection.autocommit = self._autocommit


class MariaDB:
    """A connection to MariaDB or MySQL, of PyMySQL or another DB-API driver. The server refuses the program's commit() and rollback()."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._xid = ""
        self._was_warned = self._has_ended = False

    def start(self, branch: Branch) -> None:
        self._xid = f"X'{branch.xa_global.encode().hex()}',X'{branch.xa_qualifier.encode().hex()}',{branch.xa_format}"
        self._was_warned = self._has_ended = False
        _execute(self._connection, f"XA START {self._xid}")

        # Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes the connection of a stopped program.
        # The subquery uses a table, which clears earlier warnings.
        seconds = math.ceil(branch.limit)
        lock_seconds = (seconds + 1) // 2
        try:
            _execute(self._connection, "SET @quorate_wait = (SELECT @@wait_timeout FROM (SELECT 1) AS one), @quorate_lock = @@lock_wait_timeout, "
                                       f"@quorate_row = @@innodb_lock_wait_timeout, SESSION wait_timeout = {seconds}, "
                                       f"SESSION lock_wait_timeout = CAST(LEAST(@@lock_wait_timeout, {lock_seconds}) AS UNSIGNED), "
                                       f"SESSION innodb_lock_wait_timeout = CAST(LEAST(@@innodb_lock_wait_timeout, {lock_seconds}) AS UNSIGNED)")
        except BaseException:
            with contextlib.suppress(Exception):
                self.abandon()
            raise

    def prepare(self) -> None:
        self._was_warned = self._has_warned()
        _execute(self._connection, f"XA END {self._xid}")
        self._has_ended = True
        _execute(self._connection, f"XA PREPARE {self._xid}")

    def commit(self) -> None:
        _execute(self._connection, f"XA COMMIT {self._xid}")
        self._restore_timeouts()

    def rollback(self) -> None:
        is_partial = self._was_warned or self._has_warned()
        if not self._has_ended:
            with contextlib.suppress(Exception):  # This fails after a deadlock, and the rollback still works.
                _execute(self._connection, f"XA END {self._xid}")

        try:
            _execute(self._connection, f"XA ROLLBACK {self._xid}")
            is_partial = is_partial or self._has_warned()
        except Exception as error:
            is_gone = "XAER_NOTA" in str(error) or "XAER_OUTSIDE" in str(error) or "XAER_RMFAIL" in str(error)
            if not is_gone and "XA_RB" not in str(error):
                raise
            is_partial = is_partial or (is_gone and not self._has_ended)

        self._restore_timeouts()
        if is_partial:
            raise PartialRollback(Code.DATA_LOSS, "the program has changed a table without transactions, or has ended the transaction itself")

    def abandon(self) -> None:
        self._connection.close()

    def _has_warned(self) -> bool:
        """A deadlock rolls the transaction back, and the warning comes with the program's own statement."""
        with contextlib.closing(self._connection.cursor()) as cursor:
            cursor.execute("SHOW WARNINGS")
            return any(row["Code" if isinstance(row, dict) else 1] == MARIADB_INCOMPLETE_ROLLBACK for row in cursor.fetchall())

    def _restore_timeouts(self) -> None:
        _execute(self._connection, "SET SESSION wait_timeout = @quorate_wait, SESSION lock_wait_timeout = @quorate_lock, "
                                   "SESSION innodb_lock_wait_timeout = @quorate_row")


def participant_for(dialect: str, connection: Any) -> Database:
    """`dialect` is the name that SQLAlchemy or Django gives the database."""
    if dialect == "postgresql":
        return PostgreSQL(connection)
    if dialect in ("mysql", "mariadb"):
        return MariaDB(connection)
    raise ValueError(f"a database of the kind {dialect} cannot take part in a transaction")
