"""The values that the client returns, and their encoding in the JSON gateway."""
import binascii
import dataclasses
import secrets
import time
import urllib.parse
from collections.abc import Iterable
from typing import Any

Json = dict[str, Any]
Data = str | bytes  # Text is encoded as UTF-8.


@dataclasses.dataclass(frozen=True)
class Token:
    """A fencing token, which identifies one grant of a lock. Each grant has a higher number than all earlier ones."""

    lock: str
    number: int

    def __str__(self) -> str:
        """Returns the value of the `quorate-fence` header."""
        return f"{urllib.parse.quote(self.lock, safe='')}={self.number}"


Fence = Token | Iterable[Token] | None


@dataclasses.dataclass(frozen=True)
class KeyValue:
    key: bytes
    value: bytes
    mod_revision: int = 0  # The revision of the key's last write.


@dataclasses.dataclass(frozen=True)
class Listing:
    items: list[KeyValue]  # Sorted by key.
    revision: int  # The revision that was read. A watch from the next revision misses no change.


@dataclasses.dataclass(frozen=True)
class Event:
    key: bytes
    value: bytes | None  # None if the key was deleted.
    revision: int


@dataclasses.dataclass(frozen=True)
class Leader:
    value: str  # The value that the leader passed to campaign().
    token: Token


def to_bytes(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))  # memoryview refuses a number.


def encode(data: Data) -> str:
    return binascii.b2a_base64(to_bytes(data), newline=False).decode()


def key_range(key: Data, prefix: bool) -> Json:
    if not prefix:
        return {"key": encode(key)}
    stem = to_bytes(key).rstrip(b"\xff")
    end = stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"
    return {"key": encode(key or b"\0"), "range_end": encode(end)}


def decode_event(event: Json) -> Event:
    item = event["kv"]
    value = None if event.get("type") == "DELETE" else binascii.a2b_base64(item.get("value", ""))
    return Event(binascii.a2b_base64(item["key"]), value, int(item["mod_revision"]))


def decode_item(item: Json) -> KeyValue:
    return KeyValue(binascii.a2b_base64(item["key"]), binascii.a2b_base64(item.get("value", "")), int(item["mod_revision"]))


def revision_of(response: Json) -> int:
    return int(response["header"]["revision"])


def decode_listing(response: Json) -> Listing:
    return Listing([decode_item(item) for item in response.get("kvs", ())], revision_of(response))


def has_revision(key: Data, mod_revision: int) -> Json:
    return {"key": encode(key), "target": "MOD", "mod_revision": mod_revision}


def write_operation(key: Data, value: Data | None) -> Json:
    """Returns a transaction's put, or its delete if `value` is None."""
    if value is None:
        return {"request_delete_range": {"key": encode(key)}}
    return {"request_put": {"key": encode(key), "value": encode(value)}}


def fence_text(fence: Fence) -> str:
    if fence is None:
        return ""
    if isinstance(fence, str | bytes) or not isinstance(fence, Token | Iterable):
        raise TypeError(f"a fence is a Token, such as lock.token, or several of them, and not {fence!r}")
    tokens = [fence] if isinstance(fence, Token) else list(fence)
    if not all(tokens):
        raise TypeError(f"the fence {tokens!r} has an empty token")
    return ",".join(map(str, tokens))


def new_transaction_id() -> str:
    return f"{time.time_ns() // 1_000_000}-{secrets.token_hex(11)}"
