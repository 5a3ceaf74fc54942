"""Builds and controls the drivers: one small program per library, which turns lines of text into calls of that library.

A driver takes its settings from the variables DRIVER_ENDPOINTS, _SPACE, _USER, _PASSWORD, _CA, _CERT, _KEY and _TIMEOUT_MS, which also limits
`sell`. With _PASSWORD_FILE, it reads the password at each login. _END_ON_REFUSAL and _RECOVERS_ITSELF set those options, and _XA
selects Java's XA participant. `sell` takes the role _ROLE in PostgreSQL, and calls MariaDB _STOCK_NAME instead of stock.
_CONSUL_ENDPOINTS and _CONSUL_TOKEN set those options. Without endpoints, it leaves the connection to the library's profile.
The setting `profile` sets QUORATE_PROFILE.
It runs one command at a time, and answers "ok RESULT..." or "error KIND MESSAGE". It also prints "event STATE" whenever the state of a
lock changes. LOCK names a lock whose token the command presents, and "-" is an absent value.

    lock NAME exclusive|shared|PERMITS TTL WAIT_MS    the token; a WAIT_MS of -1 means no limit
    campaign NAME VALUE                               the token
    leader NAME, next-leader NAME AFTER_TOKEN         the value and the token
    state NAME, release NAME, holds NAME, guard NAME PREFIX
    get KEY                                           the value and the mod revision
    put KEY VALUE LOCK, delete KEY LOCK, cas KEY MOD_REVISION VALUE LOCK
    increment KEY BY LOCK                             the new value
    put-ttl KEY VALUE TTL LOCK                        a TTL that is not positive is an error of the kind other
    delete-prefix PREFIX LOCK                         the number of deleted keys; "-" is the empty prefix, which is an error of the kind other
    scan-begin PREFIX                                 makes the iterator, and reads its first item: the key and the value, or an empty result
    scan-rest                                         reads the other items: their number, and the last key and value
    watch PREFIX FROM_REVISION, next                  next: the key, the value and the revision
    sign-in SPACE USER PASSWORD
    transfer KEY TIMES LOCK                           moves 1 from KEY in the space eu to KEY in the space us; LOCK is of the space default
    claim PREFIX KEY                                  creates PREFIX + KEY in eu unless three such keys exist, and returns their number
    connect POSTGRESQL_PORT MARIADB_PORT
    sell ID ROW AMOUNT KEY LOCK END                   moves AMOUNT between the databases, and creates KEY, which must not exist
                                                      END is commit, rollback, own-commit[-rollback], stray-commit[-rollback] or myisam[-rollback]
    sell-hurried ROW COUNT                            Go only: commits with deadlines that end at any step
    tx-get KEY ROW                                    begins a transaction with PostgreSQL, adds 1 to ROW, and gets KEY: the value
    tx-put KEY VALUE                                  puts KEY in that transaction, gets it again, and commits: the value that it got
    outcome ID
    churn                                             Java only: opens and closes many clients, and waits until their threads are gone
    bench NAME THREADS SECONDS                        the number of acquisitions; each thread has its own lock
    parallel-get KEY THREADS
    lock-stuck NAME TTL                               takes a lock whose listener never returns; the event "signalled" reports the loss

The C++ driver lacks these commands:

    close
    lock-many PREFIX COUNT TTL                        the number of the process's threads or goroutines
    lock-cancel NAME TTL MS                           cancelled or granted
    mutex NAME THREADS TIMES                          increments the key NAME under one reusable lock
    mutex-hold NAME TTL HOLD_MS                       waits until the longest hold has ended
    reenter NAME                                      not in Go: whether the lock is held after the inner and the outer release
    lead NAME VALUE TTL                               events: "leading TOKEN", "stopped"; during `close`, it first writes NAME/last
    share NAME PARTITIONS TTL wait|failing|stuck      events: "start PARTITION TOKEN", and "stop PARTITION TOKEN" just before the function returns
    unstick                                           a stuck function reports "asked PARTITION" when it must stop, and waits for this command
    partitions                                        the sorted numbers of the partitions that the last share runs; also after it has ended
    close-share
    observe NAME                                      events: "leader VALUE"
    join PREFIX NAME VALUE TTL, members               members: NAME=VALUE...
    cache PREFIX, cached                              events: "change KEY VALUE"; cached: current|stale, the revision, KEY=VALUE...
    once-per NAME PERIOD_MS TTL quick|failing|endless [OFFSET_MS once|repeat]    events: "run PERIOD_START_MS TOKEN"
    lead-paused NAME TTL                              stops its own process; then the event "stop" or "go on" answers whether it still leads
    set-value VALUE                                   changes the value of `join`
    register-service NAME PORT TTL ADDRESS TAGS META  the id; TAGS are separated by commas, and META is one NAME=VALUE
    follow-service NAME TAG all|count                 events: "instances" with the list as below, or with its length
    instances                                         ID|ADDRESS|PORT|TAGS|META...
    recipe                                            the state of the last lead, share, once-per, join, cache, register-service or follow-service
    close-service                                     closes the last register-service or follow-service
    mutex-lost NAME                                   Go only: what the error matches if the function fails after the longest hold

The kinds of errors are unknown (the write may have happened), unavailable, fenced, busy, deadlock, lost, compacted, aborted, committed, denied,
partial (a rollback has left changes), conflict (only from tx-put: a key that the transaction got has changed) and other.
"""
import functools
import hashlib
import os
import pathlib
import queue
import shutil
import subprocess
import sys
import threading

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT

HERE = pathlib.Path(__file__).resolve().parent
WORK = ROOT / "build/conformance"
LANGUAGES = os.environ.get("QUORATE_LANGUAGES", "cpp,python,go,java").split(",")
JARS = [f"/usr/share/java/{name}.jar" for name in ("gson", "postgresql", "mariadb-java-client")]


class Refused(AssertionError):
    def __init__(self, kind, message):
        super().__init__(f"{kind}: {message}")
        self.kind = kind


def go_variables():
    return {**os.environ, "GO111MODULE": "off", "GOPATH": f"{WORK}/gopath:/usr/share/gocode", "GOCACHE": str(ROOT / "build/go-cache")}


def compile_java():
    """Returns the folder with the classes. Compiling takes seconds, so the suites share the result until a source changes."""
    sources = [HERE / "Driver.java", *sorted((ROOT / "clients/java/src").rglob("*.java"))]
    classes, digest = WORK / "java", hashlib.sha256(b"".join(source.read_bytes() for source in sources)).hexdigest()
    if not (classes / digest).exists():
        shutil.rmtree(classes, ignore_errors=True)
        subprocess.run(["javac", "-Xlint:all,-path", "-Werror", "-encoding", "UTF-8", "-cp", ":".join(JARS), "-d", classes, *sources], check=True)
        (classes / digest).touch()
    return classes


@functools.cache
def command_of(language, for_test=True):
    """Builds a driver, and returns its command line. A driver for tests detects data races in Go, and starts sooner in Java."""
    WORK.mkdir(parents=True, exist_ok=True)
    if language == "cpp":
        return [pathlib.Path(QUORATE).parent / "tests/conformance/conformance_driver"]
    if language == "python":  # Debian's Python has the database drivers.
        return ["env", f"PYTHONPATH={ROOT}/clients/python/src", "/usr/bin/python3", "-B", HERE / "driver.py"]
    if language == "go":  # Debian ships Go libraries as a GOPATH.
        library, program = WORK / "gopath/src/quorate.example/quorate", WORK / ("go-race" if for_test else "go")
        library.parent.mkdir(parents=True, exist_ok=True)
        if not library.is_symlink():
            library.symlink_to(ROOT / "clients/go")
        variables = go_variables()
        subprocess.run(["go", "vet", "."], cwd=HERE / "go", env=variables, check=True)
        subprocess.run(["go", "build", *(["-race"] if for_test else []), "-o", program, "."], cwd=HERE / "go", env=variables, check=True)
        return ["env", "GORACE=halt_on_error=1", program]
    classes = compile_java()
    return ["java", *(["-XX:TieredStopAtLevel=1"] if for_test else []), "-cp", ":".join([str(classes), *JARS]), "Driver"]


class Driver:
    def __init__(self, command, endpoints, **settings):
        settings = {"endpoints": endpoints, "timeout_ms": 60_000, **settings}
        variables = {f"DRIVER_{name.upper()}": str(value) for name, value in settings.items()}
        if "profile" in settings:
            variables["QUORATE_PROFILE"] = str(settings["profile"])
        self.process = subprocess.Popen(command, env={**os.environ, **variables}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=sys.stderr,
                                        encoding="utf-8")
        self.answers, self.events = queue.Queue(), queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            word, _, rest = line.rstrip("\n").partition(" ")
            self.events.put(rest) if word == "event" else self.answers.put((word, rest))
        self.answers.put(("error", "exit the driver has ended"))

    def send(self, *words):
        self.process.stdin.write(" ".join(map(str, words)) + "\n")
        self.process.stdin.flush()

    def answer(self):
        word, rest = self.answers.get(timeout=PATIENCE_SECONDS)
        if word != "ok":
            raise Refused(*rest.partition(" ")[::2])
        return rest

    def __call__(self, *words):
        self.send(*words)
        return self.answer()

    def error(self, *words):
        """Runs a command that must fail, or waits for the failure of an earlier one. Returns the kind of the error."""
        try:
            result = self(*words) if words else self.answer()
        except Refused as refusal:
            return refusal.kind
        raise AssertionError(f"{words} succeeded with {result!r}")

    def event(self):
        return self.events.get(timeout=PATIENCE_SECONDS)

    def kill(self):
        self.process.kill()
        self.process.wait()
