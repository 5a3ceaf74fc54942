"""Makes a sanitizer's report from any process of a suite fail that suite.

Exit statuses are not enough: tests kill servers, expect commands to fail, and discard their output. So every sanitized process
writes its reports to a file in one folder, which is checked after each test and when the suite ends. The `asan` preset links
the runtimes statically, because g++'s shared UBSan ignores log_path beside ASan, and the shared ASan refuses LD_PRELOAD.
"""
import atexit
import contextlib
import os
import pathlib
import re
import shutil
import sys
import tempfile

# LeakSanitizer writes these lines if the process is killed during its last check.
INTERRUPTED_LEAK_CHECK = re.compile(r"^.*(Unable to get registers from thread|was not suspended\. False leaks).*\n?", re.MULTILINE)


def flags_of(program):
    """Returns the sanitizer flags of `program`, read from the CMake cache next to it, or an empty string if it has none."""
    cache = pathlib.Path(program).with_name("CMakeCache.txt")
    settings = re.findall(r"^CMAKE_(?:CXX|EXE_LINKER)_FLAGS:\w+=(.*)$", cache.read_text(), re.MULTILINE) if cache.exists() else []
    return " ".join(flag for flag in " ".join(settings).split() if re.fullmatch(r"-f(no-)?sanitize.*|-static-lib\w+san", flag))


class Reports:
    """Collects the reports of all processes that inherit this process's environment."""

    def __init__(self, tsan_suppressions):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-reports-"))
        self.folder.chmod(0o1777)  # some tests run a process as another user
        self.bytes_read = {}  # An offset per file, because a process under TSan keeps running after a report and may append more.
        for name, options in (("ASAN", "detect_leaks=1"), ("UBSAN", "print_stacktrace=1"), ("TSAN", f"suppressions={tsan_suppressions}")):
            os.environ[f"{name}_OPTIONS"] = f"{options} {os.environ.get(f'{name}_OPTIONS', '')} log_path={self.folder}/report"
        atexit.register(self.check_at_exit)

    def take(self):
        """Returns the text that was reported since the last call."""
        text = ""
        for file in sorted(self.folder.iterdir()):
            content = file.read_bytes()
            text += content[self.bytes_read.get(file, 0):].decode(errors="replace")
            self.bytes_read[file] = len(content)
        return INTERRUPTED_LEAK_CHECK.sub("", text).strip()

    @contextlib.contextmanager
    def checked(self):
        """Fails if there is a new report at the end of the block. The report replaces any other failure, which it usually caused."""
        try:
            yield
        finally:
            if text := self.take():
                raise AssertionError(f"a sanitizer reported:\n{text}")

    def check_at_exit(self):
        """Covers servers that several tests share, and suites that do not use cluster.run."""
        text = self.take()
        shutil.rmtree(self.folder, ignore_errors=True)
        if text:
            print(f"FAIL  a sanitizer reported:\n{text}", flush=True)
            sys.stderr.flush()
            os._exit(1)  # sys.exit in an exit handler does not change the status
