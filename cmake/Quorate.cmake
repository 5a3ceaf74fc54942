# The settings and functions that every folder's CMakeLists.txt uses.
#   quorate_library(NAME DEPS target...)   Builds the folder's *.cc files, except *_test.cc, as the target quorate_NAME. Includes subfolders
#                                          that have no CMakeLists.txt. DEPS follow the dependencies in docs/dev/architecture.md.
#                                          Put COLD regex... before DEPS to name the files that no frequent request passes through.
#                                          They are optimized less. A regex matches the start of a path within the folder, and "." matches all.
#                                          ALONE file... keeps a file that is slow to compile out of the units.
#   quorate_tests(NAME DEPS target...)     Builds the folder's *_test.cc files as the executable NAME_test, and registers it with ctest. Put
#                                          OPTIMIZED before DEPS if the tests take longer to run than to compile.
# Each folder has only one test executable, because linking dominates the build time on a small machine.

# Debian 12's only cross compiler for arm64 is g++ 12, so the code must not use the parts of C++23 that it lacks.
if(NOT CMAKE_CROSSCOMPILING AND CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Quorate needs GCC 16 or later, but ${CMAKE_CXX_COMPILER} is version ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Quorate has no modules, and the scan would preprocess each file once more.

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_SOURCE_DIR}/tools/cached-compile)
endif()

include(libraries)

if(CMAKE_BUILD_TYPE STREQUAL Release AND QUORATE_HARDENING)
  include(hardening)
endif()

add_library(quorate_options INTERFACE)
target_include_directories(quorate_options INTERFACE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/cmake)
target_include_directories(quorate_options SYSTEM INTERFACE ${QUORATE_LIBRARY_HEADERS})
target_compile_options(quorate_options INTERFACE -Wall -Wextra
                       # In a unity build, -Wshadow would also report the file-local names of other files.
                       $<IF:$<BOOL:${QUORATE_UNITS}>,-Wshadow=local,-Wshadow> -Wnon-virtual-dtor -Woverloaded-virtual
                       $<$<BOOL:${QUORATE_WERROR}>:-Werror>
                       # g++ 12 falsely reports overlaps in std::string (GCC bug 105651). clang-tidy does not know -Wno-restrict.
                       -Wno-unknown-warning-option -Wno-restrict
                       # Debian's Abseil includes <ciso646>, which libstdc++ answers with a #warning.
                       -Wno-cpp
                       -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  # Without timestamps, a precompiled header stays valid after git has rewritten a header with the same contents.
  target_compile_options(quorate_options INTERFACE "SHELL:-Xclang -fno-pch-timestamp")
endif()
if(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  # Members of both architectures must compute the same results. By default, arm64 has an unsigned char, and rounds a * b + c only once.
  # -Wno-psabi hides notes about compilers before GCC 10.
  add_compile_options(-fsigned-char -ffp-contract=off -Wno-psabi)
endif()
if(QUORATE_UNITS)
  # A unit includes its .cc files, so g++ treats them as headers and warns about members of file-local types.
  target_compile_options(quorate_options INTERFACE -Wno-subobject-linkage)
  # These warnings depend on inlining, and therefore on which files share a unit. g++ 12 gives the first two falsely for the inactive
  # member of a Result, and for std::string_view.
  target_compile_options(quorate_options INTERFACE -Wno-maybe-uninitialized -Wno-stringop-overread -Wno-error=array-bounds
                         -Wno-error=stringop-overflow -Wno-error=free-nonheap-object)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_BUILD_TYPE STREQUAL Release)
  # By default, g++ stops inlining once a unit has grown by 40 %, and then calls even the move constructor of std::string.
  add_compile_options(--param=inline-unit-growth=200)
endif()
# g++ spends a tenth of its time on garbage collection, unless its heap may first grow to 1 GiB. The generated code is the same.
cmake_host_system_information(RESULT machine QUERY TOTAL_PHYSICAL_MEMORY NUMBER_OF_LOGICAL_CORES)
list(JOIN machine / machine)
math(EXPR mib_a_core ${machine})
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND mib_a_core GREATER 3500)
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
# Options for tests and for code that no frequent request passes through. Compile time matters there, and -Og compiles faster than -O0.
# With -Og, the data-flow warnings of g++ 12 are mostly false.
set(QUORATE_TEST_OPTIONS -Og -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-format-truncation)
if(CMAKE_CXX_FLAGS MATCHES "-Og")  # The sanitizer presets. With -O1, they take twice as long to build.
  target_compile_options(quorate_options INTERFACE ${QUORATE_TEST_OPTIONS})
endif()
set(QUORATE_OPTIMIZED_TEST_OPTIONS ${QUORATE_TEST_OPTIONS} -O1)
if(CMAKE_BUILD_TYPE STREQUAL Dev)  # The preset `dev` optimizes nothing.
  set(QUORATE_TEST_OPTIONS "")
  set(QUORATE_OPTIMIZED_TEST_OPTIONS "")
endif()

# The tests link some fifty programs, and gold is faster than the default linker. Not every system has it.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=gold QUORATE_HAS_GOLD)
if(QUORATE_HAS_GOLD AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld")
  set(QUORATE_TEST_LINK_OPTIONS -fuse-ld=gold)
endif()
if(QUORATE_BUGS)
  target_compile_definitions(quorate_options INTERFACE QUORATE_BUGS=1)
endif()

# Compiles precompiled/NAME.h with the options that follow, as the target quorate_precompiled_NAME. Its users must have the same options.
function(quorate_precompiled_header name)
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
  add_library(quorate_precompiled_${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cc)
  target_link_libraries(quorate_precompiled_${name} PRIVATE quorate_options)
  target_compile_options(quorate_precompiled_${name} PRIVATE ${ARGN})
  # Without angle brackets, CMake writes an absolute path into a header, and other checkouts get no hits in the compiler cache.
  target_precompile_headers(quorate_precompiled_${name} PRIVATE <precompiled/${name}.h>)
endfunction()
if(NOT QUORATE_UNITS OR QUORATE_FUZZ)  # The `debug` preset has to reveal missing includes.
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
endif()
quorate_precompiled_header(standard)
quorate_precompiled_header(server)
quorate_precompiled_header(cold ${QUORATE_TEST_OPTIONS})
quorate_precompiled_header(test ${QUORATE_TEST_OPTIONS})
# These libraries do not include the state machine's headers, so a change there must not rebuild them.
set(QUORATE_BELOW_STATE_MACHINE base txn env consensus wal replica store store_rocksdb ledger_proto net dns client client_library
                                ledger_client load)

function(quorate_use_precompiled_header target header)
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)  # CMake would warn once for each target.
    target_precompile_headers(${target} REUSE_FROM quorate_precompiled_${header})
  endif()
endfunction()

# Gives a test program, or a target of cold code, the options that compile fastest. `header` is test or cold.
function(quorate_compile_quickly target header)
  target_compile_options(${target} PRIVATE ${QUORATE_TEST_OPTIONS})
  quorate_use_precompiled_header(${target} ${header})
endfunction()

# Sets `out` to those of `files` that were edited since their units in `folder` were made. If there are many, as after a change of branch,
# compiling each alone would be slow, so all of them count as unedited again.
function(quorate_edited_files out folder files)
  set(edited_max 6)
  set(stamp ${folder}/unedited.stamp)
  set(edited "")
  foreach(file ${files})
    if(${file} IS_NEWER_THAN ${stamp})
      list(APPEND edited ${file})
    endif()
  endforeach()

  list(LENGTH edited count)
  if(NOT EXISTS ${stamp} OR count GREATER edited_max)
    file(WRITE ${stamp} "")
    set(edited "")
  endif()
  set(${out} ${edited} PARENT_SCOPE)
endfunction()

# Sets `out` to the sources to compile: `files` themselves, or their units in a unity build. An optional fourth argument is the include root
# (default: src). The grouping depends on the names that the files declare, so editing a file reruns CMake.
function(quorate_units out files name)
  set(root ${CMAKE_SOURCE_DIR}/src)
  if(ARGC GREATER 3)
    set(root ${ARGV3})
  endif()
  if(QUORATE_UNITS AND files)
    set(folder ${CMAKE_CURRENT_BINARY_DIR}/${name})
    if(QUORATE_SPLIT_EDITED)
      quorate_edited_files(edited ${folder} "${files}")
    endif()
    set(grouped ${files})
    list(REMOVE_ITEM grouped ${edited})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${grouped})

    # Only the folder whose files have changed is grouped again.
    set(hashes "${edited}")
    foreach(file ${CMAKE_SOURCE_DIR}/tools/compile_units ${files})
      file(MD5 ${file} hash)
      string(APPEND hashes ${file} ${hash})
    endforeach()
    string(MD5 inputs "${hashes}")
    if(NOT EXISTS ${folder}/${inputs}.grouped)
      file(GLOB outdated ${folder}/*.grouped)
      execute_process(COMMAND ${CMAKE_SOURCE_DIR}/tools/compile_units ${root} ${folder} ${files} --without ${edited}
                      OUTPUT_VARIABLE units COMMAND_ERROR_IS_FATAL ANY)
      file(REMOVE ${folder}/${inputs}.grouped ${outdated})
      file(WRITE ${folder}/${inputs}.grouped "${units}")
    endif()
    file(READ ${folder}/${inputs}.grouped files)
    list(APPEND files ${edited})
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
  cmake_parse_arguments(ARG "" "" "ALONE;COLD;DEPS" ${ARGN})
  quorate_sources(files FALSE)
  add_library(quorate_${name} STATIC)
  target_link_libraries(quorate_${name} PUBLIC quorate_options ${ARG_DEPS})
  foreach(file ${ARG_ALONE})
    list(REMOVE_ITEM files ${CMAKE_CURRENT_SOURCE_DIR}/${file})
    target_sources(quorate_${name} PRIVATE ${file})
  endforeach()
  if(ARG_COLD)
    list(JOIN ARG_COLD "|" cold_paths)
    set(cold_files "")
    foreach(file ${files})
      file(RELATIVE_PATH path ${CMAKE_CURRENT_SOURCE_DIR} ${file})
      if(path MATCHES "^(${cold_paths})")
        list(APPEND cold_files ${file})
      endif()
    endforeach()
    list(REMOVE_ITEM files ${cold_files})
    quorate_units(cold_sources "${cold_files}" cold_units)
    add_library(quorate_${name}_cold OBJECT ${cold_sources})
    target_link_libraries(quorate_${name}_cold PRIVATE quorate_options ${ARG_DEPS})
    quorate_compile_quickly(quorate_${name}_cold cold)
    target_sources(quorate_${name} PRIVATE $<TARGET_OBJECTS:quorate_${name}_cold>)
  endif()
  if(files)
    quorate_units(sources "${files}" units)
    target_sources(quorate_${name} PRIVATE ${sources})
    if(name IN_LIST QUORATE_BELOW_STATE_MACHINE)
      quorate_use_precompiled_header(quorate_${name} standard)
    else()
      quorate_use_precompiled_header(quorate_${name} server)
    endif()
  endif()
endfunction()

# Filters the list `out`. Keeps the files that mention QUORATE_BUGS or a test that tests/sim/bug_tests.txt names.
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

# Registers a suite with ctest. `program` may be a target. A duplicate name is rejected, because ctest applies labels and environment to
# all tests with that name, in any folder.
function(quorate_add_test name program)
  get_property(taken GLOBAL PROPERTY QUORATE_TEST_NAMES)
  if(name IN_LIST taken)
    message(FATAL_ERROR "two tests are called ${name}")
  endif()
  set_property(GLOBAL APPEND PROPERTY QUORATE_TEST_NAMES ${name})
  if(TARGET ${program})
    set(program ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${program}>)
  endif()
  add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/tools/record-cpu ${name} ${program} ${ARGN})
endfunction()

# Registers a suite that reads files relative to the project's root.
function(quorate_add_unit_test name)
  quorate_add_test(${name} ${ARGN})
  set_tests_properties(${name} PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

add_custom_target(unit_tests)  # Builds every unit test, and none of the programs in tests/.

function(quorate_tests name)
  if(NOT QUORATE_TESTS)
    return()
  endif()
  cmake_parse_arguments(ARG "OPTIMIZED" "" "DEPS" ${ARGN})
  quorate_sources(files TRUE)
  if(QUORATE_BUGS)
    quorate_keep_bug_tests(files)
  endif()
  quorate_units(sources "${files}" test_units)
  if(sources)
    add_executable(${name}_test ${sources})
    add_dependencies(unit_tests ${name}_test)
    target_link_libraries(${name}_test PRIVATE quorate_${name} ${ARG_DEPS} gtest gmock gtest_main Threads::Threads)
    target_link_options(${name}_test PRIVATE ${QUORATE_TEST_LINK_OPTIONS})
    if(ARG_OPTIMIZED)
      target_compile_options(${name}_test PRIVATE ${QUORATE_OPTIMIZED_TEST_OPTIONS})
    else()
      quorate_compile_quickly(${name}_test test)
    endif()
    quorate_add_unit_test(${name} ${name}_test)
    if(rapidcheck IN_LIST ARG_DEPS)  # Fixes RapidCheck's seed. A seed in the caller's RC_PARAMS comes later and overrides it.
      set_tests_properties(${name} PROPERTIES ENVIRONMENT_MODIFICATION "RC_PARAMS=string_prepend:seed=1 ")
    endif()
  endif()
endfunction()
