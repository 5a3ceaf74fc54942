"""Lets `pytest tests/FOLDER` run the suites (harness/suite.py)."""
import pytest

pytest.register_assert_rewrite("harness")

# These suites need an argument, or start again in namespaces of their own. Run their files directly.
collect_ignore = ["arm64/arm64_test.py", "consul/acl_users_test.py", "kubernetes/pods_test.py"]


def pytest_addoption(parser):
    parser.addoption("--slow", action="store_true", help="run the slow cases of the suites instead of the quick ones")


def pytest_configure(config):
    from harness.pytest_plugin import SuitePlugin  # The harness must be imported after its assertions are registered.
    config.pluginmanager.register(SuitePlugin(["--slow"] if config.getoption("slow") else []))
