# Finds the libraries that the server needs, and names all missing ones in one message.
#
# Each library becomes a target lib::NAME. It is the system's shared library, or with QUORATE_PORTABLE its static archive. That option
# changes only what is linked, so switching it compiles almost nothing again.
find_package(Threads REQUIRED)

cmake_host_system_information(RESULT release QUERY DISTRIB_VERSION_CODENAME)
if(QUORATE_PORTABLE AND NOT release STREQUAL bookworm)
  message(FATAL_ERROR "Portable programs, packages and images must be built on Debian 12, because the static archives of newer systems need "
                      "a newer glibc. `make build` and `make install` work here.")
endif()

set(missing "")
set(QUORATE_LIBRARY_HEADERS "")

# Finds the folder that holds `header`. `title` names the library for the user.
macro(quorate_find_header name header title)
  find_path(QUORATE_${name}_HEADERS ${header})
  if(QUORATE_${name}_HEADERS)
    list(APPEND QUORATE_LIBRARY_HEADERS ${QUORATE_${name}_HEADERS})
  else()
    list(APPEND missing "${title}")
  endif()
endmacro()

# Defines lib::NAME. The further arguments name the static archives that a portable build links, if they are not just NAME's.
macro(quorate_find_library name header title)
  quorate_find_header(${name} ${header} "${title}")
  add_library(lib::${name} INTERFACE IMPORTED)

  set(files ${name})
  if(QUORATE_PORTABLE)
    if(${ARGC} GREATER 3)
      set(files ${ARGN})
    endif()
    list(TRANSFORM files PREPEND lib)
    list(TRANSFORM files APPEND .a)
  endif()

  foreach(file ${files})
    find_library(QUORATE_${file}_FILE ${file})
    if(QUORATE_${file}_FILE)
      target_link_libraries(lib::${name} INTERFACE ${QUORATE_${file}_FILE})
    elseif(QUORATE_PORTABLE)
      list(APPEND missing "${title}: the static archive ${file}")
    else()
      list(APPEND missing "${title}")
    endif()
  endforeach()
endmacro()

quorate_find_header(cli11 CLI/CLI.hpp "CLI11")
quorate_find_header(fmt fmt/format.h "fmt")
quorate_find_header(msgpack msgpack.hpp "MessagePack for C++")
quorate_find_header(spdlog spdlog/spdlog.h "spdlog")
quorate_find_header(toml toml++/toml.h "toml++ 3")
quorate_find_library(crypt crypt.h "libxcrypt")
quorate_find_library(crypto openssl/core.h "OpenSSL 3")
quorate_find_library(ssl openssl/ssl.h "OpenSSL 3")
quorate_find_library(jemalloc jemalloc/jemalloc.h "jemalloc" jemalloc_pic)
quorate_find_library(nghttp2 nghttp2/nghttp2.h "nghttp2")
quorate_find_library(protobuf google/protobuf/message.h "Protocol Buffers")
quorate_find_library(re2 re2/re2.h "RE2")
quorate_find_library(rocksdb rocksdb/db.h "RocksDB" rocksdb snappy lz4 zstd bz2 z)
quorate_find_library(snappy snappy.h "Snappy")
quorate_find_library(uring liburing.h "liburing")
quorate_find_library(yaml yaml.h "LibYAML")
quorate_find_library(z zlib.h "zlib")

# Boost is used header-only. The header below first appeared in 1.81. On Debian 12, tools/install-packages unpacks that version below
# build/deps, because installing it would remove the system's 1.74.
find_path(QUORATE_BOOST_HEADERS boost/url.hpp HINTS ${CMAKE_SOURCE_DIR}/build/deps/usr/include)
if(NOT QUORATE_BOOST_HEADERS)
  list(APPEND missing "Boost 1.81 or later")
endif()

find_package(absl QUIET)
if(NOT absl_FOUND)
  list(APPEND missing "Abseil")
endif()

foreach(program protoc pkg-config python3)
  find_program(QUORATE_${program}_PROGRAM ${program})
  if(NOT QUORATE_${program}_PROGRAM)
    list(APPEND missing "the program ${program}")
  endif()
endforeach()

if(missing)
  list(REMOVE_DUPLICATES missing)
  list(JOIN missing "\n  " missing)
  message(FATAL_ERROR "Quorate needs these libraries, with their development files:\n  ${missing}\n"
                      "Install them with your package manager. On Debian, `tools/install-packages build` does that.")
endif()
find_package(PkgConfig REQUIRED)

# Abseil's targets name Debian's shared libraries. The static ones lie next to them.
if(QUORATE_PORTABLE)
  get_directory_property(imported IMPORTED_TARGETS)
  list(FILTER imported INCLUDE REGEX "^absl::")
  foreach(target ${imported})
    foreach(configuration "" _NONE _RELEASE)
      get_target_property(library ${target} IMPORTED_LOCATION${configuration})
      if(library)
        string(REGEX REPLACE "\\.so(\\.[0-9.]+)?$" ".a" library ${library})
        set_target_properties(${target} PROPERTIES IMPORTED_LOCATION${configuration} ${library})
      endif()
    endforeach()
  endforeach()
endif()

# From version 22 on, the code that protoc generates calls into Abseil.
if(TARGET absl::absl_check)
  target_link_libraries(lib::protobuf INTERFACE absl::absl_check absl::absl_log absl::cord absl::statusor)
endif()

add_library(quorate_boost INTERFACE)
target_include_directories(quorate_boost SYSTEM INTERFACE ${QUORATE_BOOST_HEADERS})
target_compile_definitions(quorate_boost INTERFACE BOOST_ASIO_NO_DEPRECATED BOOST_ASIO_NO_TS_EXECUTORS)
target_link_libraries(quorate_boost INTERFACE Threads::Threads)

add_library(quorate_msgpack INTERFACE)
target_compile_definitions(quorate_msgpack INTERFACE MSGPACK_NO_BOOST)

add_library(quorate_openssl INTERFACE)
target_link_libraries(quorate_openssl INTERFACE lib::ssl lib::crypto ${CMAKE_DL_LIBS} Threads::Threads)
if(QUORATE_PORTABLE)
  # Hides the archives' symbols, so that they do not clash with the libssl.so that libpq and gRPC load. mold 1.10 hangs on a list.
  target_link_options(quorate_openssl INTERFACE -Wl,--exclude-libs,libssl.a,--exclude-libs,libcrypto.a)
endif()

# gRPC's C++ library, for tests. pkg-config is not used, because it needs half a minute to list gRPC's dependencies.
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin)
find_library(GRPC_CPP_LIBRARY grpc++)
add_library(quorate_grpc INTERFACE)
target_link_libraries(quorate_grpc INTERFACE grpc++ grpc gpr absl_synchronization absl_cord)
