# What every folder's CMakeLists.txt uses:
#   quorate_library(NAME DEPS target...)   the folder's *.cc (and those of its subfolders without a CMakeLists.txt of their own)
#                                          but *_test.cc, as target quorate_NAME; DEPS repeat the arrows of docs/ARCHITECTURE.md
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
target_link_options(quorate_openssl INTERFACE -Wl,--exclude-libs,libssl.a:libcrypto.a)

add_library(quorate_options INTERFACE)
target_include_directories(quorate_options INTERFACE ${CMAKE_SOURCE_DIR}/src)
target_compile_options(quorate_options INTERFACE -Wall -Wextra
                       # In units, a file's names are not shadowed by those that another file keeps to itself.
                       $<IF:$<BOOL:$<TARGET_PROPERTY:QUORATE_OWN_NAMES>>,-Wshadow=local,-Wshadow> -Wnon-virtual-dtor -Woverloaded-virtual -Werror
                       # g++ 12 sees overlaps in std::string that are not there (GCC bug 105651); clang-tidy does not know it.
                       -Wno-unknown-warning-option -Wno-restrict
                       -fno-omit-frame-pointer -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(QUORATE_UNITS)
  # Of a type that its own file keeps to itself, g++ thinks that others see it.
  target_compile_options(quorate_options INTERFACE -Wno-subobject-linkage)
endif()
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
  file(GLOB found CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/*/*.cc
       ${CMAKE_CURRENT_SOURCE_DIR}/*/*/*.cc)
  set(kept "")
  foreach(file ${found})
    get_filename_component(dir ${file} DIRECTORY)
    if(NOT dir STREQUAL CMAKE_CURRENT_SOURCE_DIR AND EXISTS ${dir}/CMakeLists.txt)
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

function(quorate_tests name)
  cmake_parse_arguments(ARG "OPTIMIZED" "" "DEPS" ${ARGN})
  quorate_sources(files TRUE)
  quorate_units(sources "${files}" test_units)
  if(sources)
    add_executable(${name}_test ${sources})
    target_link_libraries(${name}_test PRIVATE quorate_${name} ${ARG_DEPS} gtest gmock gtest_main Threads::Threads)
    # Tests run once, so compile time counts. g++ 12 takes the members of a moved std::variant for uninitialized.
    target_compile_options(${name}_test PRIVATE $<IF:$<BOOL:${ARG_OPTIMIZED}>,-O1,-O0> -Wno-maybe-uninitialized)
    add_test(NAME ${name} COMMAND ${name}_test WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  endif()
endfunction()
