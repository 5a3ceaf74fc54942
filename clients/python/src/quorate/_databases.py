"""Lets PostgreSQL and MariaDB take part in a Transaction, over the program's own DB-API connections."""
import contextlib
import dataclasses
import math
from typing import Any, Protocol

from ._errors import Code, PartialRollback

POSTGRESQL_IDLE, POSTGRESQL_IN_TRANSACTION = 0, 2
MARIADB_INCOMPLETE_ROLLBACK = 1196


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


def _execute(connection: Any, statement: str) -> Any:
    """Returns the first row, or None."""
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        return cursor.fetchone() if cursor.description else None


class PostgreSQL:
    """A connection of psycopg 3 or psycopg2. The server needs max_prepared_transactions above 0."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._name = ""
        self._prepared = self._autocommit = self._is_verified = False

    def start(self, branch: Branch) -> None:
        if self._connection.info.transaction_status != POSTGRESQL_IDLE:
            raise RuntimeError("the connection is closed, or in a transaction of its own")
        self._name, self._prepared = "'" + branch.postgresql_name.replace("'", "''") + "'", False
        self._is_verified = False
        # The driver must not send BEGIN, because COMMIT PREPARED cannot run inside a transaction.
        self._autocommit, self._connection.autocommit = self._connection.autocommit, True
        limit = math.ceil(branch.limit * 1000)
        try:
            # No database can detect a deadlock that spans two of them, so lock waits time out after half of the limit.
            _execute(self._connection, f"BEGIN {self._modes()}; SET LOCAL lock_timeout = {limit // 2 + 1}; SET LOCAL statement_timeout = {limit}; "
                                       f"SET LOCAL idle_in_transaction_session_timeout = {limit}; SET LOCAL quorate.branch = {self._name}; "
                                       f"SET quorate.committed = {self._name}")
        except Exception:
            with contextlib.suppress(Exception):
                self.rollback()
            raise

    def prepare(self) -> None:
        # PREPARE TRANSACTION reports no error if the transaction has failed or ended. This query detects both.
        self._is_verified = self._names_branch("quorate.branch")
        if not self._is_verified:
            raise RuntimeError("the program has ended the transaction itself")
        _execute(self._connection, f"PREPARE TRANSACTION {self._name}")
        self._prepared = True

    def commit(self) -> None:
        self._end(f"COMMIT PREPARED {self._name}")

    def rollback(self) -> None:
        if self._is_verified:
            self._end(f"ROLLBACK PREPARED {self._name}" if self._prepared else "ROLLBACK")
            return
        connection = self._connection
        if connection.closed == 1 and not getattr(connection, "broken", False):  # In psycopg 3, `with connection:` commits and closes.
            raise PartialRollback(Code.DATA_LOSS, "the program has closed the connection, and may have committed before")
        status = connection.info.transaction_status
        # Even after the program's own rollback, its further statements were committed one by one.
        has_ended = status == POSTGRESQL_IDLE or (status == POSTGRESQL_IN_TRANSACTION and not self._names_branch("quorate.branch"))
        if status != POSTGRESQL_IDLE:
            _execute(connection, "ROLLBACK")
        has_ended = has_ended or self._names_branch("quorate.committed")  # This setting survives only a commit.
        connection.autocommit = self._autocommit
        if has_ended:
            raise PartialRollback(Code.DATA_LOSS, "the program has ended the transaction itself")

    def abandon(self) -> None:
        self._connection.close()

    def _names_branch(self, setting: str) -> bool:
        return bool(_execute(self._connection, f"SELECT 1 WHERE current_setting('{setting}', true) = {self._name}"))

    def _modes(self) -> str:
        """Returns the modes that psycopg 3 would add to its own BEGIN. In autocommit mode, psycopg2 sets them for the session."""
        level = getattr(self._connection.isolation_level, "name", "")
        modes = [level and "ISOLATION LEVEL " + level.replace("_", " "), getattr(self._connection, "read_only", None) and "READ ONLY",
                 self._connection.deferrable and "DEFERRABLE"]
        return " ".join(filter(None, modes))

    def _end(self, statement: str) -> None:
        _execute(self._connection, statement)
        self._connection.autocommit = self._autocommit


class MariaDB:
    """A connection of PyMySQL, or of another DB-API driver for MariaDB."""

    _RESTORE = ("SET SESSION wait_timeout = @quorate_wait, SESSION lock_wait_timeout = @quorate_lock, "
                "SESSION innodb_lock_wait_timeout = @quorate_row")

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._xid = ""
        self._was_warned = False

    def start(self, branch: Branch) -> None:
        self._xid = f"X'{branch.xa_global.encode().hex()}',X'{branch.xa_qualifier.encode().hex()}',{branch.xa_format}"
        self._was_warned = False
        seconds = math.ceil(branch.limit)
        # Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes the connection of a stopped program.
        self._run(f"XA START {self._xid}; SET @quorate_ended = 0; "
                  "SET @quorate_wait = @@wait_timeout, @quorate_lock = @@lock_wait_timeout, @quorate_row = @@innodb_lock_wait_timeout, "
                  f"SESSION wait_timeout = {seconds}, SESSION lock_wait_timeout = {(seconds + 1) // 2}, "
                  f"SESSION innodb_lock_wait_timeout = {(seconds + 1) // 2}")

    def prepare(self) -> None:
        self._was_warned = self._has_warned()
        self._run(f"XA END {self._xid}; SET @quorate_ended = 1; XA PREPARE {self._xid}")

    def commit(self) -> None:
        self._run(f"{self._RESTORE}; XA COMMIT {self._xid}")

    def rollback(self) -> None:
        warned = self._was_warned or self._has_warned()
        # The first handler ignores errors, so that the rollback works in every XA state. The errors 1397 and 1400 mean that the branch is gone.
        self._run("DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; "
                  f"DECLARE CONTINUE HANDLER FOR {MARIADB_INCOMPLETE_ROLLBACK} SET @quorate_partial = 1; "
                  "DECLARE CONTINUE HANDLER FOR 1397, 1400 SET @quorate_partial = NOT @quorate_ended; "
                  f"{self._RESTORE}, @quorate_partial = 0; XA END {self._xid}; XA ROLLBACK {self._xid}")
        if warned or _execute(self._connection, "SELECT 1 FROM DUAL WHERE @quorate_partial"):
            raise PartialRollback(Code.DATA_LOSS, "the program has changed a table without transactions, or has ended the transaction itself")

    def abandon(self) -> None:
        self._connection.close()

    def _has_warned(self) -> bool:
        """A deadlock rolls the transaction back, and the warning comes with the program's own statement."""
        with contextlib.closing(self._connection.cursor()) as cursor:
            cursor.execute("SHOW WARNINGS")
            return any(row["Code" if isinstance(row, dict) else 1] == MARIADB_INCOMPLETE_ROLLBACK for row in cursor.fetchall())

    def _run(self, statements: str) -> None:
        _execute(self._connection, f"BEGIN NOT ATOMIC {statements}; END")
