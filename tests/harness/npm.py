"""Installs the npm packages that the JavaScript clients of the tests use, in the versions of tests/compat/npm/package-lock.json."""
import fcntl
import shutil
import subprocess

from harness.cluster import ROOT

MANIFESTS = ROOT / "tests/compat/npm"
INSTALLED = ROOT / "build/compat-npm"
INSTALL_SECONDS = 300


def install():
    """Installs the packages if they are missing or the lock file has changed. Returns whether they are available."""
    if not shutil.which("node") or not shutil.which("npm"):
        return False
    INSTALLED.parent.mkdir(exist_ok=True)
    with open(INSTALLED.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return _install_locked()


def _install_locked():
    lock = MANIFESTS / "package-lock.json"
    if (INSTALLED / "installed.json").exists() and (INSTALLED / "installed.json").read_bytes() == lock.read_bytes():
        return True
    shutil.rmtree(INSTALLED, ignore_errors=True)
    INSTALLED.mkdir(parents=True)
    for name in ("package.json", "package-lock.json"):
        shutil.copy(MANIFESTS / name, INSTALLED)
    done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=INSTALLED, capture_output=True, text=True,
                          timeout=INSTALL_SECONDS)
    if done.returncode != 0:
        print(done.stderr)
        return False
    shutil.copy(lock, INSTALLED / "installed.json")
    return True
