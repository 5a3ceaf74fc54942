"""Lets pytest collect the suites (suite.py), limits the time of each case, and fails a case during which something crashed (crashes.py).

The whole logs of a failed case are kept in build/failed-cases.
"""
import contextlib
import importlib.util
import os
import pathlib
import re
import sys

import pytest

from harness import cluster, crashes, suite

KEPT_LOGS = cluster.ROOT / "build/failed-cases"


def run_script(declaration, options):
    """Runs the suite that was started as a script, and returns its exit status."""
    script = getattr(sys.modules["__main__"], "__file__", "")
    if script.endswith(".py"):
        plugin = SuitePlugin(suite.COMMAND_LINE[1:])
    else:
        # The code of `python -c` cannot be executed again, so its cases run without rewritten assertions.
        plugin = SuitePlugin([], declaration)
        script = suite.__file__

    arguments = ["-c", str(suite.TESTS / "pytest.ini"), "--noconftest", "--quiet", "--capture=no", script, *options]
    return pytest.main(arguments, plugins=[plugin, LinePerCase()])


def execute_script(path, arguments):
    """Executes a suite as `__main__`, and returns its Declaration."""
    # The modules beside it are imported again: their assertions must be rewritten too, and another folder may use the same names.
    neighbors = [file.stem for file in path.parent.glob("*.py")]
    for name in neighbors:
        if str(suite.TESTS) in (getattr(sys.modules.get(name), "__file__", None) or ""):
            del sys.modules[name]
    pytest.register_assert_rewrite(*(name for name in neighbors if name not in sys.modules))

    sys.path.insert(0, str(path.parent))
    specification = importlib.util.find_spec(path.stem)
    module = importlib.util.module_from_spec(specification)
    module.__name__ = "__main__"

    sys.argv[:] = [str(path), *arguments]
    suite.collecting = True
    try:
        specification.loader.exec_module(module)
    except suite.Declaration as declaration:
        return declaration
    except SystemExit as end:
        if end.code == suite.SKIPPED_STATUS:
            pytest.skip("this machine lacks what the suite needs; run its file to see what", allow_module_level=True)
        raise pytest.Collector.CollectError(f"{path.name} exited before it called run: {end.code}") from end
    finally:
        suite.collecting = False
    raise pytest.Collector.CollectError(f"{path.name} does not call run")


class SuiteFile(pytest.File):
    def __init__(self, *, plugin, **options):
        super().__init__(**options)
        self.plugin = plugin
        self.resources = contextlib.ExitStack()

    def collect(self):
        self.declaration = self.plugin.declaration or execute_script(self.path, self.plugin.arguments)
        limit_is_given = self.config.getoption("timeout") is not None or "PYTEST_TIMEOUT" in os.environ
        for function in self.declaration.cases:
            case = Case.from_parent(self, name=function.__name__, case=function)
            if not limit_is_given:
                case.add_marker(pytest.mark.timeout(self.seconds_max()))
            yield case

    def seconds_max(self):
        is_slow = "--slow" in self.plugin.arguments or cluster.SANITIZER_FLAGS
        usual = suite.SLOW_CASE_SECONDS_MAX if is_slow else suite.CASE_SECONDS_MAX
        return (self.declaration.seconds_max or usual) + float(os.environ.get("QUORATE_SECONDS") or 0)

    def setup(self):
        with self.checked("setup"):
            self.resources.enter_context(self.declaration.setup())

    def teardown(self):
        with self.checked("teardown"):
            self.resources.close()

    @contextlib.contextmanager
    def checked(self, name):
        """Fails if something crashed during the block. That replaces any other failure, which it usually caused."""
        monitor = self.plugin.monitor
        try:
            try:
                with cluster.REPORTS.checked() if cluster.REPORTS else contextlib.nullcontext():
                    yield
            finally:
                if problems := monitor.take_problems():
                    raise AssertionError("\n".join(problems))
        except suite.Skipped as reason:
            pytest.skip(str(reason))
        except SystemExit as end:
            assert end.code == suite.SKIPPED_STATUS, f"the case exited with {end.code}"
            pytest.skip("this machine lacks what the case needs")
        except BaseException:
            folder = KEPT_LOGS / f"{self.path.parent.name}.{self.path.stem}.{cluster.PROTOCOL}" / re.sub(r"[^\w.-]", "_", name)
            monitor.save_logs(folder)
            print(f"---- the whole logs are in {folder}", flush=True)
            raise
        finally:
            monitor.forget_case()


class Case(pytest.Item):
    def __init__(self, *, case, **options):
        super().__init__(**options)
        self.case = case

    def runtest(self):
        with self.parent.checked(self.name):
            self.case()

    def reportinfo(self):
        return self.path, 0, self.name

    def repr_failure(self, excinfo, style=None):
        excinfo.traceback = excinfo.traceback.cut(path=pathlib.Path(__file__))  # Leaves out pytest's own frames.
        return super().repr_failure(excinfo, style)


class SuitePlugin:
    """`arguments` is the command line that each suite sees."""

    def __init__(self, arguments, declaration=None):
        self.arguments, self.declaration = arguments, declaration
        self.monitor = crashes.Monitor()

    @pytest.hookimpl(tryfirst=True)
    def pytest_pycollect_makemodule(self, module_path, parent):
        return SuiteFile.from_parent(parent, path=module_path, plugin=self)

    def pytest_unconfigure(self):
        self.monitor.close()


class LinePerCase:
    """Prints a line for each case in place of pytest's dots. tools/check_skips and tools/why-failed read these lines."""

    @pytest.hookimpl(hookwrapper=True)
    def pytest_report_teststatus(self):
        outcome = yield
        category, _, word = outcome.get_result()
        outcome.force_result((category, "", word))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item, call):
        report = (yield).get_result()
        if report.failed:
            print(f"FAIL  {item.name}: {call.excinfo.typename}: {call.excinfo.value}", flush=True)
        elif report.skipped:
            print(f"skip  {item.name}: {call.excinfo.value}", flush=True)
        elif report.when == "call":
            print(f"ok    {item.name} ({report.duration:.1f} s)", flush=True)
