# The toolchain file of the preset `arm64`, which cross-builds on Debian 12. `tools/install-packages arm64` provides the compiler, qemu and
# the libraries. A native build on an arm64 machine uses the preset `release` instead.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)

get_filename_component(builds ${CMAKE_CURRENT_LIST_DIR}/../build ABSOLUTE)
set(QUORATE_SYSROOT ${builds}/arm64-root CACHE PATH "the target's libraries; the packaging tools read this from the cache")
set(CMAKE_SYSROOT ${QUORATE_SYSROOT})
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${QUORATE_SYSROOT})

# Programs such as protoc are the build machine's. Boost's headers are the same on every architecture.
set(CMAKE_FIND_ROOT_PATH ${builds}/deps)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_LIBDIR} ${QUORATE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${QUORATE_SYSROOT}/usr/share/pkgconfig)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${QUORATE_SYSROOT})
# The linker must find the libraries that libpq and MariaDB's client library need.
set(CMAKE_EXE_LINKER_FLAGS_INIT -Wl,-rpath-link,${QUORATE_SYSROOT}/usr/lib/aarch64-linux-gnu:${QUORATE_SYSROOT}/lib/aarch64-linux-gnu)
