"""Runs a job at most once in each period. docs/guide/locks.md describes its two keys."""
import asyncio
import dataclasses
import math
import re

from ._cluster import Effect, Request
from ._core import Core
from ._errors import Code, OutcomeUnknown, QuorateError, Unavailable
from ._loop import spawn, warn
from ._recipes import Job, LockRecipe
from ._session import LockState
from ._tickets import LockOptions, Ticket
from ._values import encode, write_operation

LAST_RUN_SUFFIX = ".last-run"
CLAIM_AHEAD_MS_MAX = 60_000  # The members' clocks differ by less.
CLOCK_POLL_SECONDS = 60.0  # A clock may be set during a wait.
INTERRUPTION_POLL_SECONDS = 5.0


@dataclasses.dataclass
class Period:
    start_ms: int
    seconds_left: float
    is_due: bool = True
    last_claim: str = ""
    claim_revision: int = 0


class OncePer(LockRecipe):
    _stops_at = (LockState.LOST,)  # A mere doubt does not stop a run, because nobody may repeat it.

    def __init__(self, core: Core, options: LockOptions, job: Job, period: float, offset: float, repeats_interrupted: bool) -> None:
        if not 1 <= period < math.inf:
            raise ValueError("a period is at least one second")
        super().__init__(core, options, job)
        self._period_ms, self._offset_ms = round(period * 1000), round(offset * 1000)
        self._repeats_interrupted = repeats_interrupted

    async def _run_once(self) -> None:
        period = await self._read_period()
        if not period.is_due:
            self._set_working()
            await asyncio.sleep(min(period.seconds_left, INTERRUPTION_POLL_SECONDS if self._repeats_interrupted else CLOCK_POLL_SECONDS))
            return

        async with self._holding_lock() as ticket:
            start_ms = await self._claim(ticket)
            if start_ms is None:
                return
            end = "interrupted"
            try:
                has_succeeded = await self._run_job(ticket.token, start_ms / 1000)
                if not self._runner.stop.is_set():
                    end = "succeeded" if has_succeeded else "failed"
            finally:
                await self._record_end(ticket, f"{start_ms} {ticket.token.number}", end)

    async def _read_period(self) -> Period:
        name = self._options.name
        item = await self._core.get(name)
        clock = await self._core.cluster.call("locks/check", {"name": name, "token": 1})
        now_ms = int(clock["now_ms"])
        elapsed_ms = (now_ms - self._offset_ms) % self._period_ms
        period = Period(now_ms - elapsed_ms, (self._period_ms - elapsed_ms) / 1000)
        if item is None:
            return period

        if not (claim := re.fullmatch(rb"(\d{1,19}) \d{1,19}", item.value)):
            raise QuorateError(Code.INVALID_ARGUMENT, f"the key {name!r} holds something other than the last run of a job")
        claimed_ms = int(claim[1])
        if claimed_ms > now_ms + CLAIM_AHEAD_MS_MAX:
            raise QuorateError(Code.FAILED_PRECONDITION, f"a process with a wrong clock has claimed a future period: delete the key {name!r}")

        period.is_due, period.last_claim, period.claim_revision = claimed_ms < period.start_ms, item.value.decode(), item.mod_revision
        if claimed_ms == period.start_ms and self._repeats_interrupted:
            last_run = await self._core.get(name + LAST_RUN_SUFFIX)
            period.is_due = last_run is not None and last_run.value == item.value + b" interrupted"
        return period

    async def _claim(self, ticket: Ticket) -> int | None:
        """Returns the start of the period that it has claimed, or None if no run is due."""
        token = ticket.token
        while True:
            try:
                period = await self._read_period()
                claimed_ms, _, claimed_by = period.last_claim.partition(" ")
                if claimed_by == str(token.number):  # The response to an earlier attempt was lost.
                    return int(claimed_ms)
                if not period.is_due:
                    return None
                if await self._core.compare_and_swap(self._name, period.claim_revision, f"{period.start_ms} {token.number}", str(token)):
                    return period.start_ms
            except (OutcomeUnknown, Unavailable):
                ticket.check_not_lost()
                await self._backoff.pause()

    async def _record_end(self, ticket: Ticket, claim: str, end: str) -> None:
        # A run that has lost its lock has no valid token. The comparison keeps it from replacing a later run's record.
        body = {"compare": [{"key": encode(self._name), "target": "VALUE", "value": encode(claim)}],
                "success": [write_operation(self._options.name + LAST_RUN_SUFFIX, f"{claim} {end}")]}
        headers = {} if ticket.state() is LockState.LOST else {"quorate-fence": str(ticket.token)}
        writing = spawn(self._core.cluster.send(Request("kv/txn", body, Effect.DEDUPLICATED, headers=headers)))
        try:
            await asyncio.wait([writing])
        finally:
            await asyncio.wait([writing])  # Closing the recipe must not prevent the record.

        # Without the option, a job needs permission only for its claim.
        error = writing.exception()
        is_optional = isinstance(error, QuorateError) and error.code == Code.PERMISSION_DENIED and not self._repeats_interrupted
        if error and not is_optional:
            warn(f"the end of the job {self._name!r} was not recorded: {error}")
