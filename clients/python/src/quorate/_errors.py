"""The exceptions of the client."""
import enum

FROM_PROXY = "FROM_PROXY"  # The reason of an HTTP error that a proxy has sent for its own reasons, such as a rate limit.


class Code(enum.IntEnum):
    """gRPC's status codes, which the server also uses in JSON."""

    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class QuorateError(Exception):
    """A request failed. Unless `may_have_happened` is true, it had no effect and never will."""

    may_have_happened = False
    _is_from_proxy = False

    def __init__(self, code: Code, message: str) -> None:
        super().__init__(code, message)  # Passing both keeps the exception picklable.
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return self.message


class OutcomeUnknown(QuorateError):
    """A write may have taken effect, or still may. Read the keys to find out."""

    may_have_happened = True


class Unavailable(QuorateError):
    """No member answered in time. The request had no effect."""


class Fenced(QuorateError):
    """A write was refused, because its fencing token is stale or a guarded key needs one."""


class Compacted(QuorateError):
    """The history that a watch or a scan needs was compacted, or replaced by a restore. Read the keys again."""


class LockBusy(QuorateError):
    """The lock was not granted within `wait`."""


class Deadlock(QuorateError):
    """The request for a lock was chosen to break a deadlock. The message describes the cycle."""


class LockLost(QuorateError):
    """The lock was lost before its release, so another client may have held it meanwhile."""


class TransactionAborted(QuorateError):
    """A transaction changed nothing, because of a conflict, a stale token or a database's failure."""


class TransactionConflict(TransactionAborted):
    """A key that the transaction has read with get() was changed before the commit. Run the transaction again."""


class PartialRollback(QuorateError):
    """A transaction was aborted, but some of its rows may remain. Do not repeat it before you have checked the database."""

    may_have_happened = True


class AlreadyCommitted(QuorateError):
    """A transaction with this id has committed before."""


def client_closed() -> QuorateError:
    return QuorateError(Code.CANCELLED, "the client is closed")


def is_permanent(error: QuorateError) -> bool:
    """Returns whether the error is a refusal, as the table in clients/README.md defines it."""
    is_refusal = error.code in (Code.INVALID_ARGUMENT, Code.PERMISSION_DENIED, Code.UNAUTHENTICATED) or isinstance(error, Fenced)
    return is_refusal and not error._is_from_proxy


def error_for(code: Code, message: str, reason: str = "") -> QuorateError:
    """Returns the most specific exception for a failure that had no effect."""
    if code in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
        return Unavailable(code, message)
    if code == Code.FAILED_PRECONDITION and reason == "FENCED":
        return Fenced(code, message)
    error = QuorateError(code, message)
    error._is_from_proxy = reason == FROM_PROXY
    return error
