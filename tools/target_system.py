"""Describes the system that a build folder's programs run on: this machine, or the arm64 libraries that a cross build has used."""
import pathlib
import platform
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
Word = str | pathlib.Path


def output(*command: Word) -> str:
    return subprocess.run([str(word) for word in command], check=True, capture_output=True, text=True).stdout


class TargetSystem:
    def __init__(self, build: pathlib.Path) -> None:
        self.cache = (build / "CMakeCache.txt").read_text()
        sysroot = re.search(r"^QUORATE_SYSROOT:PATH=(.+)$", self.cache, re.MULTILINE)
        self.is_cross = sysroot is not None
        self.root = pathlib.Path(sysroot[1] if sysroot else "/")
        self.architecture = "arm64" if sysroot else output("dpkg", "--print-architecture").strip()
        self.triplet = "aarch64-linux-gnu" if sysroot else f"{platform.machine()}-linux-gnu"
        self.emulator: list[Word] = ["qemu-aarch64", "-L", self.root] if sysroot else []
        self.dpkg_query: list[Word] = ["dpkg-query", f"--admindir={self.root / 'var/lib/dpkg'}"]

    def compiler_version(self) -> str:
        """Only for a native build. The cache does not name a cross compiler."""
        return output(re.findall(r"^CMAKE_CXX_COMPILER:\w+=(.+)$", self.cache, re.MULTILINE)[0], "-dumpfullversion").strip()

    def file(self, path: str) -> pathlib.Path:
        """Returns where an absolute path of the target system lies on this machine."""
        return self.root / path.lstrip("/")

    def path_of(self, file: Word) -> str:
        return "/" + str(pathlib.Path(file).relative_to(self.root)) if pathlib.Path(file).is_relative_to(self.root) else str(file)

    def run(self, *command: Word) -> str:
        """Runs a program of the target system without any variables, and returns its output."""
        return output("env", "-i", *self.emulator, *command)

    def libraries_of(self, *programs: Word) -> set[str]:
        # The path selects Debian's libgcc_s rather than the compiler's.
        native: list[Word] = ["env", f"LD_LIBRARY_PATH=/lib/{self.triplet}", "ldd"]
        ldd: list[Word] = [*self.emulator, self.file("/lib/ld-linux-aarch64.so.1"), "--list"] if self.is_cross else native
        return {self.path_of(path) for program in programs for path in re.findall(r"(/\S+) \(0x", output(*ldd, program))}

    def owners_of(self, paths: set[str]) -> set[str]:
        """Returns the Debian packages that the files belong to."""
        # dpkg lists a library below /lib or /usr/lib, which are one directory.
        owners = output(*self.dpkg_query, "--search", *("*" + path.removeprefix("/usr") for path in paths))
        return set(re.findall(r"^([\w.+-]+):", owners, re.MULTILINE))
