"""Sends requests to whichever member works, logs in, and decides which failures are safe to retry."""
import dataclasses
import enum
import functools
import math
import os
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from ._errors import Code, OutcomeUnknown, QuorateError, error_for
from ._http import AttemptFailed, Connection, Member
from ._values import Json, encode

T = TypeVar("T")
SILENCE_SECONDS = 1.0  # A member that has answered nothing for this long is probed.
PROBE_SECONDS = 2.0
RESEND_SECONDS = 10.0
SEND_SECONDS_MAX = 60.0
BACKOFF_SECONDS, BACKOFF_SECONDS_MAX = 0.05, 1.0
STALE_LOGIN_TEXTS = ("etcdserver: invalid auth token", "etcdserver: revision of auth store is old", "etcdserver: user name is empty")


class Effect(enum.Enum):
    REPEATABLE = enum.auto()  # A read, or a request whose effect does not matter if it fails.
    DEDUPLICATED = enum.auto()  # A write that the server applies at most once, however often it is sent.
    WRITE = enum.auto()  # A write that is sent again only if no member can have executed it.


@dataclasses.dataclass
class Limit:
    """Ends a request at a deadline, by time.monotonic(), or when `cancelled` is set or the client is closed."""

    deadline: float
    cancelled: threading.Event = dataclasses.field(default_factory=threading.Event)
    # A long poll is sent again periodically. Behind a load balancer, its own connection can be dead while probes succeed.
    is_long_poll: bool = False
    survives_close: bool = False

    @staticmethod
    def after(seconds: float) -> "Limit":
        return Limit(time.monotonic() + seconds)

    def remaining(self) -> float:
        return self.deadline - time.monotonic()


class _Resend(Exception):
    """Starts the attempt again, without counting it as a failure of the member."""


@dataclasses.dataclass
class _Login:
    user: str
    password: str = dataclasses.field(repr=False)
    token: str | None = dataclasses.field(default=None, repr=False)  # Empty if authentication is disabled.


class Cluster:
    """The members of one cluster, of which one is current. Thread-safe."""

    def __init__(self, endpoints: Sequence[str], space: str, tls: ssl.SSLContext | None, timeout: float) -> None:
        if not endpoints:
            raise ValueError("a client needs at least one endpoint")
        self.space, self.timeout = space, timeout
        self.closed = threading.Event()
        self._members = [Member(endpoint.strip(), tls) for endpoint in endpoints]
        self.current = self._members[0]
        self._logins: dict[str, _Login] = {}
        self._process = os.getpid()

    def close(self) -> None:
        self.closed.set()
        for member in self._members:
            member.close_idle_connections()

    def fail_over(self, member: Member) -> None:
        """Sends further requests to the next member, unless another thread has already left `member`."""
        if self.current is member:
            self.current = self._members[(self._members.index(member) + 1) % len(self._members)]

    def limit(self, timeout: float | None = None) -> Limit:
        return Limit.after(self.timeout if timeout is None else timeout)

    def call(self, path: str, body: Json, effect: Effect, limit: Limit, headers: Mapping[str, str] | None = None) -> Json:
        return self.retry(effect, limit, lambda member: self.exchange(member, path, body, limit, {**self.headers(limit), **(headers or {})}))

    def retry(self, effect: Effect, limit: Limit, attempt: Callable[[Member], T]) -> T:
        """Calls `attempt` until it succeeds, `limit` ends, or another attempt would be useless or unsafe."""
        if os.getpid() != self._process:
            raise QuorateError(Code.FAILED_PRECONDITION, "a forked process must create its own client")
        uncertain = logged_in_again = False
        failures, last_reason = 0, ""
        while True:
            member = self.current
            try:
                self._check(limit, last_reason, in_flight=False)
                return attempt(member)
            except _Resend:
                continue
            except QuorateError as error:  # The login failed, so this attempt was not sent.
                if uncertain:
                    raise OutcomeUnknown(error.code, error.message) from error
                raise
            except AttemptFailed as caught:
                failure = caught
            uncertain = uncertain or (failure.uncertain and effect is not Effect.REPEATABLE)
            if not logged_in_again and self._logins and any(text in failure.message for text in STALE_LOGIN_TEXTS):
                logged_in_again = True
                for login in list(self._logins.values()):
                    login.token = None
                continue
            if failure.code in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
                self.fail_over(member)
            if failure.code != Code.UNAVAILABLE or (uncertain and effect is Effect.WRITE):
                raise (OutcomeUnknown if uncertain else error_for)(failure.code, failure.message) from failure.__cause__
            logged_in_again, last_reason = False, failure.message
            failures += 1
            rounds, rest = divmod(failures, len(self._members))
            if rest == 0:
                limit.cancelled.wait(min(BACKOFF_SECONDS * rounds, BACKOFF_SECONDS_MAX, limit.remaining()))

    def exchange(self, member: Member, path: str, body: Json, limit: Limit, headers: Mapping[str, str], probe: bool = True) -> Json:
        """Makes one attempt of a request that has one response."""
        connection, response = self.open(member, path, body, limit, headers, whole=True, probe=probe)
        member.reuse(connection)
        if self.closed.is_set():
            member.close_idle_connections()
        return response

    def open(self, member: Member, path: str, body: Json, limit: Limit, headers: Mapping[str, str], *, whole: bool,
             probe: bool = True) -> tuple[Connection, Json]:
        """Sends a request, and returns its connection and the first message of its response."""
        if probe and member is not self.current:  # The login has failed over.
            raise _Resend()
        timeout = min(max(limit.remaining(), 0.001), SEND_SECONDS_MAX)
        connection = member.connect(timeout)
        connection.while_waiting = functools.partial(self._keep_waiting, member, limit, time.monotonic() if probe else math.inf)
        try:
            connection.send(path, body, headers, timeout)
            return connection, connection.receive(whole)
        except BaseException:
            connection.close()
            raise

    def _check(self, limit: Limit, reason: str, in_flight: bool) -> None:
        if limit.cancelled.is_set() or (self.closed.is_set() and not limit.survives_close):
            raise AttemptFailed(Code.CANCELLED, "the client is closed" if self.closed.is_set() else "the request was cancelled", in_flight)
        if limit.remaining() <= 0:
            raise AttemptFailed(Code.DEADLINE_EXCEEDED, "timed out" + (reason and ": " + reason), in_flight)

    def _keep_waiting(self, member: Member, limit: Limit, sent_at: float) -> None:
        """Ends the wait for a response at its limit, or if the member is stopped or unreachable."""
        self._check(limit, f"{member.address} did not answer", in_flight=True)
        now = time.monotonic()
        if limit.is_long_poll and now >= sent_at + RESEND_SECONDS:
            raise _Resend()
        if now < max(sent_at, member.heard_at) + SILENCE_SECONDS:
            return
        probe_limit = dataclasses.replace(limit, deadline=min(limit.deadline, now + PROBE_SECONDS))
        try:
            self.exchange(member, "kv/range", {"key": encode(b"\0"), "serializable": True}, probe_limit, self._space_header(self.space), probe=False)
        except AttemptFailed as failure:
            if member.heard_at < now and failure.code != Code.CANCELLED:  # A refusal also shows that the member works.
                raise AttemptFailed(Code.UNAVAILABLE, failure.message, True) from None

    # Login

    def set_login(self, space: str, user: str, password: str) -> None:
        self._logins[space] = _Login(user, password)

    def auth_token(self, space: str, limit: Limit) -> str:
        """Returns the auth token for a space, and logs in if necessary. The result is empty if no login is needed."""
        login = self._logins.get(space)
        if login is None:
            return ""
        token = login.token
        if token is None:
            body = {"name": login.user, "password": login.password}
            try:
                token = self.retry(Effect.REPEATABLE, limit,
                                   lambda member: self.exchange(member, "auth/authenticate", body, limit, self._space_header(space)))["token"]
            except QuorateError as error:
                if "authentication is not enabled" not in error.message:
                    raise
            login.token = token = token or ""
        return token

    def headers(self, limit: Limit) -> dict[str, str]:
        token = self.auth_token(self.space, limit)
        return {**self._space_header(self.space), **({"Authorization": token} if token else {})}

    @staticmethod
    def _space_header(space: str) -> dict[str, str]:
        return {"quorate-space": urllib.parse.quote(space, safe="")} if space else {}
