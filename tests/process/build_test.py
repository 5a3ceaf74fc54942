#!/usr/bin/env python3
"""Tests the build: the compiler cache, the units, the database for editors, the hardening, and the message about missing libraries."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run

# A small project with Quorate's own CMake files. Its only source of the number is a header that the precompiled header includes.
PROJECT = {
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 4.4)
        project(sample LANGUAGES CXX)
        set(QUORATE_UNITS ON)
        list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
        include(Quorate)
        add_executable(sample src/main.cc)
        target_link_libraries(sample quorate_options)
        target_precompile_headers(sample REUSE_FROM quorate_precompiled_standard)
    """,
    "cmake/libraries.cmake": "",
    "cmake/precompiled/standard.h": '#pragma once\n#include "number.h"\n',
    "src/number.h": "inline int Number() { return 1; }\n",
    "src/main.cc": "int main() { return Number(); }\n",
}


def execute(*command, **variables):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_SECONDS,
                          env={**os.environ, **variables})


@contextlib.contextmanager
def scratch_folder():
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as name:
        yield pathlib.Path(name)


class Checkout:
    """A copy of PROJECT, which shares a compiler cache with the other copies in its parent folder."""

    def __init__(self, folder, *options):
        self.folder, self.cache = folder, str(folder.parent / "cache")
        shutil.copytree(ROOT / "cmake", folder / "cmake")
        (folder / "tools").mkdir()
        shutil.copy(ROOT / "tools/cached-compile", folder / "tools")
        for name, text in PROJECT.items():
            self.write(name, text)
        configured = execute("cmake", "-G", "Ninja", "-S", folder, "-B", folder / "build", *options, CCACHE_DIR=self.cache)
        assert configured.returncode == 0, configured.stdout

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)

    def build(self):
        execute("ccache", "--zero-stats", CCACHE_DIR=self.cache)
        return execute("ninja", "-C", self.folder / "build", CCACHE_DIR=self.cache)

    def number(self):
        built = self.build()
        assert built.returncode == 0, built.stdout
        return execute(self.folder / "build/sample").returncode

    def came_from_cache(self):
        counters = dict(line.split() for line in execute("ccache", "--print-stats", CCACHE_DIR=self.cache).stdout.splitlines())
        return counters["cache_miss"] == "0" and counters["direct_cache_hit"] != "0"


def a_second_checkout_is_served_from_the_cache_but_a_changed_header_never_is():
    for compiler in filter(shutil.which, ("g++", "clang++-22")):
        with scratch_folder() as folder:
            first, second = (Checkout(folder / name, f"-DCMAKE_CXX_COMPILER={compiler}") for name in ("first", "second checkout"))
            assert first.number() == 1
            assert second.number() == 1
            assert second.came_from_cache(), compiler

            second.write("src/number.h", "inline int Number() { return 2; }\n")
            assert second.number() == 2

            second.write("src/number.h", PROJECT["src/number.h"])
            assert second.number() == 1
            assert second.came_from_cache(), compiler


def with_werror_the_cache_is_shared_and_a_cached_warning_is_still_an_error():
    with scratch_folder() as folder:
        lenient, strict = Checkout(folder / "lenient"), Checkout(folder / "strict", "-DQUORATE_WERROR=ON")
        assert lenient.number() == strict.number() == 1
        assert strict.came_from_cache()

        for checkout in (lenient, strict):
            checkout.write("src/main.cc", "int main() { int unused; return Number(); }\n")
        assert lenient.number() == 1
        refused = strict.build()
        assert refused.returncode != 0 and "unused-variable" in refused.stdout


def units_do_not_depend_on_earlier_builds():
    def units(out, files):
        assert execute(ROOT / "tools/compile_units", "--lines", "1000", ROOT / "src", out, *files).returncode == 0
        return {unit.name: unit.read_text() for unit in out.iterdir()}

    sources = sorted((ROOT / "src/wal").glob("*.cc"))
    with scratch_folder() as folder:
        units(folder / "used", sources[3:])
        assert units(folder / "used", sources) == units(folder / "new", sources)


def the_database_for_editors_has_every_source_file():
    entries = json.loads(execute(ROOT / "tools/compile-database", pathlib.Path(QUORATE).parent).stdout)
    assert set(map(str, (ROOT / "src").rglob("*.cc"))) - {entry["file"] for entry in entries} == set()
    assert not [argument for entry in entries for argument in entry["arguments"] if "cmake_pch" in argument]


def the_program_is_hardened():
    described = execute("readelf", "--wide", "--dynamic", "--program-headers", "--dyn-syms", QUORATE).stdout
    assert [mark for mark in ("GNU_RELRO", "BIND_NOW", " PIE", "__stack_chk_fail", "printf_chk") if mark not in described] == []


def plain_cmake_needs_no_static_archive_and_tolerates_warnings():
    with scratch_folder() as folder:
        configured = execute("cmake", "-S", ROOT, "-B", folder, "-G", "Unix Makefiles")
        assert configured.returncode == 0, configured.stdout

        linked = (folder / "src/cli/CMakeFiles/quorate.dir/link.txt").read_text()
        assert "librocksdb.so" in linked and "-static" not in linked
        assert "-Werror " not in (folder / "compile_commands.json").read_text()


def cmake_names_all_missing_libraries_at_once():
    with scratch_folder() as folder:
        hidden = [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in ("INCLUDE", "LIBRARY", "PACKAGE")]
        refused = execute("cmake", "-S", ROOT, "-B", folder, f"-DCMAKE_FIND_ROOT_PATH={folder}", *hidden)
        assert refused.returncode != 0
        for library in ("RocksDB", "nghttp2", "Boost 1.81", "Abseil"):
            assert library in refused.stdout


if __name__ == "__main__":
    run([a_second_checkout_is_served_from_the_cache_but_a_changed_header_never_is,
         with_werror_the_cache_is_shared_and_a_cached_warning_is_still_an_error, units_do_not_depend_on_earlier_builds,
         the_database_for_editors_has_every_source_file, the_program_is_hardened, plain_cmake_needs_no_static_archive_and_tolerates_warnings,
         cmake_names_all_missing_libraries_at_once])
