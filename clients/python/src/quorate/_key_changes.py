"""Buffers what a transaction does with keys, so that a database's savepoint can take it back."""
from ._values import Json, KeyValue


class KeyChanges:
    """The writes and the conditions of one Transaction, each under a rising number.

    The savepoints of two databases need not nest. A rollback therefore drops the later numbers, and does not restore an earlier state.
    """

    def __init__(self) -> None:
        self.reads: dict[bytes, KeyValue | None] = {}  # No rollback drops them, because the program may still act on what it has read.
        self._next = 0
        self._writes: dict[int, tuple[bytes, bytes | None]] = {}
        self._compares: dict[int, Json] = {}

    def write(self, key: bytes, value: bytes | None) -> None:
        self._writes[self._next] = (key, value)
        self._next += 1

    def compare(self, condition: Json) -> None:
        self._compares[self._next] = condition
        self._next += 1

    def savepoint(self) -> int:
        return self._next

    def roll_back_to(self, savepoint: int) -> None:
        for number in range(savepoint, self._next):
            self._writes.pop(number, None)
            self._compares.pop(number, None)

    def writes(self) -> dict[bytes, bytes | None]:
        """Returns the last value of each key. None stands for a deletion."""
        return dict(self._writes.values())

    def compares(self) -> list[Json]:
        return list(self._compares.values())
