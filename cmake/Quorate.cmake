# What every folder's CMakeLists.txt uses:
#   quorate_library(NAME DEPS target...)   the folder's *.cc (and those of its subfolders without a CMakeLists.txt of their own)
#                                          but *_test.cc, as target quorate_NAME; DEPS repeat the arrows of docs/dev/architecture.md
#   quorate_tests(NAME DEPS target...)     the folder's *_test.cc as one executable NAME_test, registered with ctest; OPTIMIZED before DEPS
#                                          for those that compute longer than they compile
# Test executables are one per folder: linking is what a small machine spends its time on.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
option(QUORATE_UNITS "compile a folder's files in a few units (tools/compile_units): a third of the time from nothing" OFF)

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 ${CCACHE})
endif()

# Abseil's containers, from the static libraries that lie beside the shared ones which Debian's package names: the server
# is one file to copy.
macro(quorate_find_abseil)
  find_package(absl REQUIRED)
  get_directory_property(imported IMPORTED_TARGETS)
  foreach(target ${imported})
    get_target_property(type ${target} TYPE)
    if(target MATCHES "^absl::" AND type STREQUAL "SHARED_LIBRARY")
      foreach(configuration "" _NONE _RELEASE)
        get_target_property(library ${target} IMPORTED_LOCATION${configuration})
        if(library)
          string(REGEX REPLACE "\\.so(\\.[0-9.]+)?$" ".a" library ${library})
          set_target_properties(${target} PROPERTIES IMPORTED_LOCATION${configuration} ${library})
        endif()
      endforeach()
    endif()
  endforeach()
endmacro()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# Boost 1.81, header-only: unpacked by tools/install-packages because its package would remove the system's 1.74.
add_library(quorate_boost INTERFACE)
target_include_directories(quorate_boost SYSTEM INTERFACE ${CMAKE_SOURCE_DIR}/build/deps/usr/include)
target_compile_definitions(quorate_boost INTERFACE BOOST_ASIO_NO_DEPRECATED BOOST_ASIO_NO_TS_EXECUTORS)
target_link_libraries(quorate_boost INTERFACE Threads::Threads)

# OpenSSL from its static libraries: one file to copy. Hidden from the shared ones that test clients bring along (gRPC's
# uses libssl.so), so that the two copies never meet.
find_library(OPENSSL_SSL_STATIC libssl.a REQUIRED)
find_library(OPENSSL_CRYPTO_STATIC libcrypto.a REQUIRED)
add_library(quorate_openssl INTERFACE)
target_link_libraries(quorate_openssl INTERFACE ${OPENSSL_SSL_STATIC} ${OPENSSL_CRYPTO_STATIC} dl Threads::Threads)
target_link_options(quorate_openssl INTERFACE -Wl,--exclude-libs,libssl.a,--exclude-libs,libcrypto.a)  # mold 1.10 never ends on a list

add_library(quorate_options INTERFACE)
target_include_directories(quorate_options INTERFACE ${CMAKE_SOURCE_DIR}/src)
target_compile_options(quorate_options INTERFACE -Wall -Wextra
                       # In units, a file's names are not shadowed by those that another file keeps to itself.
                       $<IF:$<BOOL:${QUORATE_UNITS}>,-Wshadow=local,-Wshadow> -Wnon-virtual-dtor -Woverloaded-virtual -Werror
                       # g++ 12 sees overlaps in std::string that are not there (GCC bug 105651); clang-tidy does not know it.
                       -Wno-unknown-warning-option -Wno-restrict
                       -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(QUORATE_UNITS)
  # Of a type that its own file keeps to itself, g++ thinks that others see it.
  target_compile_options(quorate_options INTERFACE -Wno-subobject-linkage)
  # These come and go with what is inlined, so with a file's neighbours in its unit.
  target_compile_options(quorate_options INTERFACE -Wno-error=maybe-uninitialized -Wno-error=array-bounds -Wno-error=stringop-overflow
                         -Wno-error=stringop-overread -Wno-error=free-nonheap-object)
endif()
# g++ spends a tenth of its time collecting its garbage, unless it may take a GiB first. The code is the same.
cmake_host_system_information(RESULT machine QUERY TOTAL_PHYSICAL_MEMORY NUMBER_OF_LOGICAL_CORES)
list(JOIN machine / machine)
math(EXPR mib_a_core ${machine})
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND mib_a_core GREATER 3500)
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
# For tests, and for commands that wait for a server: compile time counts, and -Og takes less than -O0.
# What g++ 12 then guesses from the flow of values is mostly wrong.
set(QUORATE_TEST_OPTIONS -Og -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-format-truncation)
if(QUORATE_BUGS)
  target_compile_definitions(quorate_options INTERFACE QUORATE_BUGS=1)
endif()

# `files` below an include folder, `root`, as they are compiled: each by itself, or in units, which then follow what the files declare.
function(quorate_units out files name)
  set(root ${CMAKE_SOURCE_DIR}/src)
  if(ARGC GREATER 3)
    set(root ${ARGV3})
  endif()
  if(QUORATE_UNITS AND files)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${files})
    execute_process(COMMAND ${CMAKE_SOURCE_DIR}/tools/compile_units ${root} ${CMAKE_CURRENT_BINARY_DIR}/${name} ${files}
                    OUTPUT_VARIABLE files COMMAND_ERROR_IS_FATAL ANY)
  endif()
  set(${out} ${files} PARENT_SCOPE)
endfunction()

function(quorate_sources out tests)
  file(GLOB_RECURSE found CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
  set(kept "")
  foreach(file ${found})
    get_filename_component(owner ${file} DIRECTORY)
    while(NOT EXISTS ${owner}/CMakeLists.txt)
      get_filename_component(owner ${owner} DIRECTORY)
    endwhile()
    if(NOT owner STREQUAL CMAKE_CURRENT_SOURCE_DIR)
      continue()
    endif()
    if((file MATCHES "_test\\.cc$" AND tests) OR (NOT file MATCHES "_test\\.cc$" AND NOT tests))
      list(APPEND kept ${file})
    endif()
  endforeach()
  set(${out} ${kept} PARENT_SCOPE)
endfunction()

function(quorate_library name)
  cmake_parse_arguments(ARG "" "" "DEPS" ${ARGN})
  quorate_sources(files FALSE)
  quorate_units(sources "${files}" units)
  if(sources)
    add_library(quorate_${name} STATIC ${sources})
    target_link_libraries(quorate_${name} PUBLIC quorate_options ${ARG_DEPS})
  else()
    add_library(quorate_${name} INTERFACE)
    target_link_libraries(quorate_${name} INTERFACE quorate_options ${ARG_DEPS})
  endif()
endfunction()

# Keeps of the list `out` the files that have tests of seeded bugs, or one that tests/sim/bug_tests.txt names.
function(quorate_keep_bug_tests out)
  file(STRINGS ${CMAKE_SOURCE_DIR}/tests/sim/bug_tests.txt names REGEX "^[a-z]")
  list(TRANSFORM names REPLACE "^.*\\.([A-Za-z0-9_]+).*$" "\\1")
  list(JOIN names "|" names)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${${out}})
  set(kept "")
  foreach(file ${${out}})
    file(READ ${file} text)
    if(text MATCHES "QUORATE_BUGS|${names}")
      list(APPEND kept ${file})
    endif()
  endforeach()
  set(${out} ${kept} PARENT_SCOPE)
endfunction()

# ctest gives a test's labels and environment to every test of that name, in whatever folder.
function(quorate_claim_test_name name)
  get_property(taken GLOBAL PROPERTY QUORATE_TEST_NAMES)
  if(name IN_LIST taken)
    message(FATAL_ERROR "two tests are called ${name}")
  endif()
  set_property(GLOBAL APPEND PROPERTY QUORATE_TEST_NAMES ${name})
endfunction()

function(quorate_tests name)
  cmake_parse_arguments(ARG "OPTIMIZED" "" "DEPS" ${ARGN})
  quorate_sources(files TRUE)
  if(QUORATE_BUGS)
    quorate_keep_bug_tests(files)
  endif()
  quorate_units(sources "${files}" test_units)
  if(sources)
    add_executable(${name}_test ${sources})
    target_link_libraries(${name}_test PRIVATE quorate_${name} ${ARG_DEPS} gtest gmock gtest_main Threads::Threads)
    target_compile_options(${name}_test PRIVATE ${QUORATE_TEST_OPTIONS} $<$<BOOL:${ARG_OPTIMIZED}>:-O1>)
    quorate_claim_test_name(${name})
    add_test(NAME ${name} COMMAND ${name}_test WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    if(rapidcheck IN_LIST ARG_DEPS)  # it would draw its seed; one that the caller names comes later, and counts
      set_tests_properties(${name} PROPERTIES ENVIRONMENT_MODIFICATION "RC_PARAMS=string_prepend:seed=1 ")
    endif()
  endif()
endfunction()
