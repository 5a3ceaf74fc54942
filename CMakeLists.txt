cmake_minimum_required(VERSION 4.4)
project(quorate VERSION 0.10.0 LANGUAGES CXX)  # docs/guide/guarantees.md explains the version numbers.

option(QUORATE_CLIENT_ONLY "build the C++ client library only" OFF)
if(QUORATE_CLIENT_ONLY OR NOT PROJECT_IS_TOP_LEVEL)
  if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
  add_subdirectory(src/client/library/standalone)  # A project that includes Quorate needs only the client library.
  return()
endif()

option(QUORATE_TESTS "build the tests, which need GoogleTest and RapidCheck" OFF)
option(QUORATE_PORTABLE "link the libraries statically and embed their licences, for packages and images; needs Debian 12" OFF)
option(QUORATE_WERROR "treat warnings as errors" OFF)
option(QUORATE_HARDENING "use Debian's hardening flags in release builds" ON)
option(QUORATE_UNITS "compile a folder's files in a few units (tools/compile_units), which takes a third of the time" ON)
option(QUORATE_SPLIT_EDITED "take edited files out of their units, so that the next edit compiles one file" OFF)
option(QUORATE_BUGS "compile the seeded bugs in (for the simulator's own proof; never for a release)" OFF)
option(QUORATE_SIM_ONLY "build the libraries from base to sim and their tests only" OFF)
option(QUORATE_FUZZ "build the fuzz targets only" OFF)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(Quorate)

if(QUORATE_FUZZ)
  add_subdirectory(proto)
  add_subdirectory(tests/fuzz)
  return()
endif()

if(QUORATE_TESTS)
  enable_testing()
endif()
foreach(folder base txn env requests consensus wal replica store coord host lifecycle worker spaces frontend/zookeeper frontend/consul journal sim)
  add_subdirectory(src/${folder})
endforeach()
if(NOT QUORATE_SIM_ONLY)
  add_subdirectory(proto)
  foreach(folder txn/proto net frontend frontend/dns client node backup monitor sql server toolkit undo agent import export pod load cli)
    add_subdirectory(src/${folder})
  endforeach()
  if(QUORATE_TESTS AND NOT CMAKE_CROSSCOMPILING)  # The suites in tests/arm64 belong to the native build, and run the cross-built programs.
    add_subdirectory(tests)
  endif()
  include(install)
  add_custom_target(programs DEPENDS quorate)
  if(TARGET quorate-drivers)  # It needs the databases' client libraries.
    add_dependencies(programs quorate-drivers)
  endif()
endif()

# Fails the build if an #include violates the layering.
add_custom_target(check_layers ALL COMMAND ${CMAKE_SOURCE_DIR}/tools/check_layers ${CMAKE_SOURCE_DIR} VERBATIM)
