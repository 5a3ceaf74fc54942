"""Sends requests to whichever member works, logs in, and decides which failures are safe to retry."""
import asyncio
import contextlib
import dataclasses
import enum
import os
import time
import urllib.parse
from collections.abc import Callable, Mapping, Sequence

from ._errors import Code, OutcomeUnknown, QuorateError, Unavailable, client_closed, error_for
from ._http import AttemptFailed, Connection, Endpoint
from ._inline import move_to_loop, resume, start_inline
from ._loop import Backoff, in_thread, is_on_loop, spawn
from ._pool import ConnectionPool
from ._values import Json

SILENCE_SECONDS, SILENCE_SECONDS_MAX = 2.5, 20.0
SILENCE_SECONDS_OF_WRITE = 8.0
LOGIN_SECONDS = 60.0
GATEWAY_HEADERS = {"Grpc-Metadata-Hasleader": "true", "quorate-heartbeat-ms": "1000"}
Credentials = Callable[[], tuple[str, str]]  # Returns a user and a password.


class Effect(enum.Enum):
    REPEATABLE = enum.auto()  # A read, or a request whose effect does not matter if it fails.
    DEDUPLICATED = enum.auto()  # A write that the server applies at most once, however often it is sent.
    WRITE = enum.auto()  # A write that is sent again only if no member can have executed it.


@dataclasses.dataclass
class Request:
    path: str
    body: Json
    effect: Effect = Effect.REPEATABLE
    deadline: float | None = None  # By time.monotonic(). The default is the client's timeout.
    headers: Mapping[str, str] = dataclasses.field(default_factory=dict)
    method: str = "POST"
    is_long_poll: bool = False
    retries: bool = True  # If false, an outage fails the request after one attempt.
    survives_close: bool = False
    login_space: str | None = None  # Set if the request is the login to this space.
    renewal_attempt: int | None = None  # Set for a renewal, whose session does the retrying.
    on_stream: Callable[[Connection, Json], None] | None = None  # Gets a stream's first message, and owns the connection unless it raises.

    # The progress of the request.
    connection: Connection | None = None  # Set while an attempt is in flight.
    uncertain: bool = False
    was_repeated: bool = False
    last_failure: str = ""
    silence_seconds: float = SILENCE_SECONDS


def space_header(space: str) -> dict[str, str]:
    return {"quorate-space": urllib.parse.quote(space, safe="")} if space else {}


class Cluster:
    """One process's access to a cluster. `credentials` has the login for each space, or a function that returns it."""

    def __init__(self, endpoints: Sequence[Endpoint], space: str, timeout: float, credentials: dict[str, tuple[str, str] | Credentials]) -> None:
        self.space, self.timeout = space, timeout
        self.pool = ConnectionPool(endpoints, self._probe)
        self.is_closed = False
        self.on_close: set[Callable[[], None]] = set()
        self.recovery_checks: set[tuple[str, bool]] = set()  # The arguments that have passed check_recovery().
        self._credentials = credentials
        self._tokens: dict[str, str] = {}
        self._logins: dict[str, asyncio.Task[None]] = {}
        self._process = os.getpid()

    @property
    def is_inherited(self) -> bool:
        return os.getpid() != self._process

    def check_process(self) -> None:
        if self.is_inherited:
            raise QuorateError(Code.FAILED_PRECONDITION, "a forked process cannot continue what its parent has started")

    def close(self) -> None:
        self.is_closed, self.pool.keeps_idle = True, False
        self.pool.close_idle()
        while self.on_close:
            self.on_close.pop()()

    async def call(self, path: str, body: Json, effect: Effect = Effect.REPEATABLE, deadline: float | None = None) -> Json:
        return await self.send(Request(path, body, effect, deadline))

    async def send(self, request: Request) -> Json:
        """Repeats the request until it succeeds, its deadline passes, or another attempt would be useless or unsafe. It may begin inline."""
        def interrupt() -> None:
            if not limit.expired() and not request.survives_close:
                limit.reschedule(0)
        self.check_process()
        if self.is_closed and not request.survives_close:
            raise client_closed()
        now = time.monotonic()
        deadline = now + self.timeout if request.deadline is None else request.deadline
        if deadline <= now:
            raise Unavailable(Code.DEADLINE_EXCEEDED, "timed out")

        attempts = self._retry(request)
        try:
            if not is_on_loop() and (response := await start_inline(attempts, deadline)) is not None:
                return response
            async with asyncio.timeout(deadline - time.monotonic()) as limit:
                self.on_close.add(interrupt)
                if self.is_closed:  # The request was inline meanwhile.
                    interrupt()
                return await resume(attempts)
        except TimeoutError:
            reason = self.pool.last_failure or request.last_failure or "no member answered"
            if request.connection:
                reason, request.uncertain = f"{request.connection.endpoint.address} did not answer", True
                if not request.is_long_poll:
                    self.pool.fail_over(request.connection.generation)
            error = client_closed() if self.is_closed else error_for(Code.DEADLINE_EXCEEDED, "timed out: " + reason)
        except QuorateError as refusal:
            error = refusal
        finally:
            self.on_close.discard(interrupt)
        if request.uncertain and request.effect is not Effect.REPEATABLE:
            unknown = OutcomeUnknown(error.code, error.message)
            unknown._is_from_proxy = error._is_from_proxy
            raise unknown from error.__cause__
        raise error

    async def _retry(self, request: Request) -> Json:
        backoff, logged_in_again = Backoff(), False
        # Each part of a transaction across spaces carries the token for its own space.
        spaces = [self.space, *(part["space"] for part in request.body.get("parts", ()))] if request.login_space is None else []
        while True:
            tokens = {space: await self._auth_token(space) for space in spaces}
            try:
                return await self._attempt(request, tokens)
            except AttemptFailed as caught:
                failure = caught
            await move_to_loop()
            if failure.code == Code.UNAVAILABLE and request.connection:
                self.pool.fail_over(request.connection.generation)

            request.was_repeated = bool(request.last_failure)
            request.connection, request.last_failure = None, failure.message
            request.uncertain = request.uncertain or failure.uncertain
            if failure.reason == "STALE_LOGIN" and not logged_in_again and self._credentials:
                logged_in_again = True
                self._tokens = {space: token for space, token in self._tokens.items() if token != tokens.get(space)}
                continue
            is_unsafe = request.uncertain and request.effect is Effect.WRITE
            if failure.code != Code.UNAVAILABLE or is_unsafe or not request.retries:
                raise error_for(failure.code, failure.message, failure.reason) from failure.__cause__
            logged_in_again = False
            await backoff.pause()

    async def _attempt(self, request: Request, tokens: Mapping[str, str]) -> Json:
        if request.renewal_attempt is None:
            connection = await self.pool.take(request.is_long_poll)
        else:
            connection = await self.pool.take_for_renewal(request.renewal_attempt)
        request.connection = connection
        self._limit_silence(request, connection)
        try:
            response = await self._exchange(connection, request, tokens)
            if request.on_stream:
                request.on_stream(connection, response)
                request.connection = None
                return response
        except BaseException as error:
            if isinstance(error, AttemptFailed) and error.code == Code.UNAVAILABLE:
                connection.close()
            self.pool.put_back(connection)  # It is closed unless the response was read to its end.
            raise
        self.pool.put_back(connection)
        return response

    async def _exchange(self, connection: Connection, request: Request, tokens: Mapping[str, str]) -> Json:
        space = self.space if request.login_space is None else request.login_space
        body, headers = request.body, {**GATEWAY_HEADERS, **space_header(space), **request.headers}
        if tokens.get(self.space):
            headers["Authorization"] = tokens[self.space]
        if "parts" in body:
            body = {**body, "parts": [{**part, "token": tokens[part["space"]]} for part in body["parts"]]}

        connection.send(request.method, "/v3/" + request.path, body, headers)
        return await connection.receive(whole=request.on_stream is None)

    async def _probe(self, connection: Connection) -> None:
        await self._exchange(connection, Request("auth/status", {}), {})

    def _limit_silence(self, request: Request, connection: Connection) -> None:
        def tolerates_silence() -> bool:
            self.pool.fail_over(connection.generation)
            request.silence_seconds = min(2 * request.silence_seconds, SILENCE_SECONDS_MAX)
            return request.effect is Effect.WRITE and time.monotonic() < sent_at + SILENCE_SECONDS_OF_WRITE
        sent_at = time.monotonic()
        connection.silence_seconds = request.silence_seconds
        connection.tolerates_silence = tolerates_silence

    # Login

    async def sign_in(self, space: str, user: str, password: str) -> None:
        self._credentials[space] = (user, password)
        self._tokens.pop(space, None)
        await self._log_in(space, self.timeout)

    async def _auth_token(self, space: str) -> str:
        """The result is empty if no login is needed."""
        while (token := self._tokens.get(space)) is None and space in self._credentials:
            if not is_on_loop():
                await move_to_loop()
                continue
            if space not in self._logins or self._logins[space].done():
                self._logins[space] = spawn(self._log_in(space, LOGIN_SECONDS))
            with contextlib.suppress(Unavailable):  # The request has its own deadline.
                await asyncio.shield(self._logins[space])
        return token or ""

    async def _log_in(self, space: str, timeout: float) -> None:
        credentials, token = self._credentials[space], ""
        try:
            user, password = await asyncio.wait_for(in_thread(credentials), self.timeout) if callable(credentials) else credentials
        except Exception as error:
            raise QuorateError(Code.UNKNOWN, f"the function for the credentials has failed: {error!r}") from error

        try:
            request = Request("auth/authenticate", {"name": user, "password": password}, deadline=time.monotonic() + timeout, login_space=space,
                              survives_close=self.is_closed)
            token = (await self.send(request)).get("token", "")
        except QuorateError as error:
            if error.code != Code.FAILED_PRECONDITION:  # That code means that authentication is disabled.
                raise
        if self._credentials[space] is credentials:
            self._tokens[space] = token
