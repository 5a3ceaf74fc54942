"""Notices what goes wrong behind a case's back, so that the case cannot pass while a server crashes or its load has died.

A case fails if any of these happens while it runs:

- A process of ours writes a crash report. Every process inherits QUORATE_CRASH_LOG, so this covers the children of supervisors and shells.
- A process of ours dies of a signal that the case did not send, or of a signal that means a crash.
- A process of ours that runs in the background exits with a failure that the case did not ask for. A case asks for a status by comparing
  it, as in `assert process.wait() == 1`, with `expect_exit`, or by removing the member from its cluster. The status of
  `subprocess.run` is its caller's business.
- The log of a process of ours has a failed CHECK, or says that a child has died.
- A thread raises, or a future ends with an exception that nobody retrieves.

The suites start processes and threads in many places, so Monitor wraps the standard library's functions and relies on no helper.
"""
import concurrent.futures
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import traceback

CRASH_SIGNALS = {signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGABRT, signal.SIGTRAP, signal.SIGSYS}
OUR_PROGRAMS = {"quorate", "quorate-drivers", "conformance_driver", "cross_space_cases", "lock_cases"}
# `quorate local` and a node with databases write the last two when a child dies.
FATAL_LINE = re.compile(r"CHECK failed: |\b(?:n\d+|quorate-drivers) (?:was killed by signal (?P<signal>\d+)|exited with status [1-9])")
REMOVED_MESSAGE = b"was removed from the cluster. Its data directory"

expected_problems = []  # For the running case.


class ExitStatus(int):
    """The status of a failed process. It remembers whether the case has compared it with its value, or with zero."""

    asked_for = False

    def __eq__(self, other):
        equal = int(self) == other
        # A case that expects "not zero" expects an error message, and not death by a signal.
        if equal or (other == 0 and int(self) > 0):
            self.asked_for = True
        return equal

    def __ne__(self, other):
        return not self == other

    def __gt__(self, other):
        greater = int(self) > other
        if greater and other == 0:
            self.asked_for = True
        return greater

    __hash__ = int.__hash__


def expect_exit(process, *statuses):
    """Allows `process` to end with one of `statuses`. A negative status is a signal, and allows its crash report too."""
    process.expected_statuses = statuses


def expect_problem(text):
    """Allows the problems whose description contains `text`, until the case ends. Use it where the case has no handle on the process."""
    expected_problems.append(text)


@dataclasses.dataclass
class Log:
    name: str
    path: pathlib.Path  # A hard link if possible, so that the log outlives its folder.
    is_ours: bool
    bytes_read: int = 0
    starts: dict = dataclasses.field(default_factory=dict)  # The size of the log when each process started.

    def output_of(self, process):
        """Returns what was logged from the start of `process` until the start of the next process with this log."""
        if process not in self.starts or not self.path.exists():
            return b""
        begin = self.starts[process]
        end = min((offset for offset in self.starts.values() if offset > begin), default=None)
        return self.path.read_bytes()[begin:end]

    def new_lines(self):
        try:
            with open(self.path, "rb") as file:
                if os.fstat(file.fileno()).st_size < self.bytes_read:  # A restart has truncated it.
                    self.bytes_read = 0
                file.seek(self.bytes_read)
                text = file.read()
        except OSError:
            return []  # It was on another file system, and is gone.
        self.bytes_read += len(text)
        return text.decode(errors="replace").splitlines()


def runs_our_program(command):
    """Also recognizes a link such as `etcd`, and a wrapper such as `nice`."""
    words = [command] if isinstance(command, (str, os.PathLike)) else command
    paths = [word for word in map(os.fsdecode, words) if "/" in word and os.path.isfile(word)]
    return any(os.path.basename(os.path.realpath(path)) in OUR_PROGRAMS for path in paths)


def wrap(owner, name):
    """Replaces a function or method by the decorated function, which gets the original as its first argument."""
    original = getattr(owner, name)

    def decorate(wrapper):
        setattr(owner, name, functools.wraps(original)(lambda *arguments, **options: wrapper(original, *arguments, **options)))
    return decorate


class Monitor:
    """Watches all processes and threads of this Python process from its creation on. Thread-safe."""

    def __init__(self):
        self.lock = threading.RLock()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-monitor-"))
        self.crash_log = Log("crashes.log", self.folder / "crashes.log", is_ours=True)
        self.crash_log.path.touch()
        self.folder.chmod(0o755)  # Some cases run a process as another user.
        self.crash_log.path.chmod(0o666)

        self.processes = {}  # Maps each process of ours to whether it runs in the background.
        self.signals_sent = set()  # (process id, signal)
        self.logs = {}  # by (device, inode)
        self.exceptions = {}  # by thread or future
        self.thread_state = threading.local()
        self.watch_processes()
        self.watch_threads()

    def watch_processes(self):
        variables = {"QUORATE_CRASH_LOG": str(self.crash_log.path)}
        os.environ.update(variables)

        @wrap(subprocess.Popen, "__init__")
        def start(original, process, *arguments, **options):
            if options.get("env") is not None:
                options["env"] = {**variables, **options["env"]}
            original(process, *arguments, **options)
            self.add_process(process, [options.get("stdout"), options.get("stderr")])

        @wrap(subprocess.Popen, "__setattr__")
        def set_attribute(original, process, name, value):
            if name == "returncode" and process in self.processes and value:
                value = ExitStatus(value)
            original(process, name, value)

        @wrap(subprocess, "run")
        def run(original, *arguments, **options):
            self.thread_state.in_run = True
            try:
                return original(*arguments, **options)
            finally:
                self.thread_state.in_run = False

        for name in ("kill", "killpg"):
            @wrap(os, name)
            def kill(original, pid, number):
                with self.lock:
                    self.signals_sent.add((pid, number))
                original(pid, number)

    def watch_threads(self):
        def record(source, exception):
            with self.lock:
                self.exceptions[source] = exception

        threading.excepthook = lambda failure: record(failure.thread, failure.exc_value)

        @wrap(concurrent.futures.ThreadPoolExecutor, "submit")
        def submit(original, pool, function, /, *arguments, **options):
            task = object()

            def run_task():
                try:
                    return function(*arguments, **options)
                except Exception as exception:
                    record(task, exception)
                    raise

            future = original(pool, run_task)
            future.monitored_task = task
            return future

        for name in ("result", "exception"):
            @wrap(concurrent.futures.Future, name)
            def retrieve(original, future, timeout=None):
                try:
                    return original(future, timeout)
                finally:
                    if hasattr(future, "monitored_task") and future.done():
                        with self.lock:
                            self.exceptions.pop(future.monitored_task, None)

    def add_process(self, process, outputs):
        is_ours = runs_our_program(process.args)
        if is_ours:
            with self.lock:
                self.processes[process] = not getattr(self.thread_state, "in_run", False)

        for output in outputs:
            name = getattr(output, "name", None)
            if isinstance(name, str) and os.path.isfile(name):
                self.add_log(pathlib.Path(name), process, is_ours)

    def add_log(self, path, process, is_ours):
        status = path.stat()
        key = (status.st_dev, status.st_ino)
        with self.lock:
            if key not in self.logs:
                self.logs[key] = Log(f"{path.parent.name}-{path.name}", path, is_ours)
                link = self.folder / str(status.st_ino)
                with contextlib.suppress(OSError):
                    os.link(path, link)
                    self.logs[key].path = link
            self.logs[key].is_ours |= is_ours  # After a switch, Quorate appends to the log of the server that it replaces.

            log = self.logs[key]
            log.starts = {other: offset for other, offset in log.starts.items() if offset <= status.st_size}  # It may have been truncated.
            log.starts[process] = status.st_size

    def take_problems(self):
        """Returns a description of everything that has gone wrong since the last call."""
        with self.lock:
            problems = [*self.crash_reports(), *self.fatal_log_lines(), *self.unexpected_exits()]
            for exception in self.exceptions.values():
                problems.append("a thread raised:\n" + "".join(traceback.format_exception(exception)))
            self.exceptions.clear()
            return [problem for problem in problems if not any(text in problem for text in expected_problems)]

    def crash_reports(self):
        report = "\n".join(self.crash_log.new_lines())
        expected = {(process.pid, status) for process in self.processes for status in getattr(process, "expected_statuses", ())}
        crashes = {(int(pid), -signal.Signals[name]) for name, pid in re.findall(r"crashed: (SIG\w+) in process (\d+)", report)}
        # The end of the case may have killed a process before its report began.
        crashes |= {(process.pid, -number) for process in self.processes for number in CRASH_SIGNALS if (process.pid, number) in self.signals_sent}
        if crashes - expected:
            yield f"a process crashed:\n{report}"

    def fatal_log_lines(self):
        children = {process.pid for process in self.processes}
        sent_to_grandchildren = {number for pid, number in self.signals_sent if pid not in children} - CRASH_SIGNALS
        for log in self.logs.values():
            for line in log.new_lines() if log.is_ours else ():
                fatal = FATAL_LINE.search(line)
                if fatal and not (fatal["signal"] and int(fatal["signal"]) in sent_to_grandchildren):
                    yield f"{log.name} says: {line}"

    def unexpected_exits(self):
        for process, in_background in list(self.processes.items()):
            if process.poll() is None:
                continue
            del self.processes[process]

            if not self.is_expected(process, in_background):
                status = int(process.returncode)
                ending = f"died of {signal.Signals(-status).name}" if status < 0 else f"exited with status {status}"
                yield f"process {process.pid} {ending}, which the case did not ask for: {str(process.args)[:500]}"

    def is_expected(self, process, in_background):
        status = int(process.returncode)
        if status == 0 or status in getattr(process, "expected_statuses", ()):
            return True

        number = -status if status < 0 else status - 128  # Shells, and PID 1, report a signal as 128 plus its number.
        if number in CRASH_SIGNALS:
            return False
        if (process.pid, number) in self.signals_sent:
            return True
        if status > 0 and any(REMOVED_MESSAGE in log.output_of(process) for log in self.logs.values()):
            return True
        return getattr(process.returncode, "asked_for", False) or (status > 0 and not in_background)

    def save_logs(self, target):
        shutil.rmtree(target, ignore_errors=True)
        target.mkdir(parents=True)
        with self.lock:
            for log in [self.crash_log, *self.logs.values()]:
                with contextlib.suppress(OSError):
                    shutil.copyfile(log.path, target / log.name)

    def forget_case(self):
        """Forgets the signals of a case that has ended, and the logs whose folders it has removed."""
        expected_problems.clear()
        with self.lock:
            running = {process.pid for process in self.processes}
            self.signals_sent = {sent for sent in self.signals_sent if sent[0] in running}
            for key, log in list(self.logs.items()):
                if log.path.parent == self.folder and log.path.stat().st_nlink == 1:
                    log.path.unlink()
                    del self.logs[key]

    def close(self):
        shutil.rmtree(self.folder, ignore_errors=True)
