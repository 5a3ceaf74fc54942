# Builds Quorate::client, the C++ client library (include/quorate), as one archive for external programs. It is the only target
# that a project gets through FetchContent or add_subdirectory. `cmake --install` installs it with a package for
# find_package(Quorate) and a pkg-config file.
#
# Building it needs the headers of Boost 1.74 or later, nghttp2 and OpenSSL. Programs that use the installed library need only
# nghttp2 and OpenSSL. The library neither uses nor exports the server's compiler options.

set(root ${PROJECT_SOURCE_DIR})
find_package(OpenSSL 3.0 REQUIRED)
find_package(Threads REQUIRED)
find_library(QUORATE_NGHTTP2 nghttp2 REQUIRED)

find_path(QUORATE_BOOST_HEADERS boost/asio/io_context.hpp HINTS ${root}/build/deps/usr/include)
if(NOT QUORATE_BOOST_HEADERS)
  # Unpacks Debian's Boost package into the build folder.
  set(boost ${CMAKE_CURRENT_BINARY_DIR}/boost)
  file(MAKE_DIRECTORY ${boost})
  execute_process(COMMAND sh -c "apt-get download $(apt-cache depends libboost-dev | sed -n 's/.*Depends: //p') && dpkg -x *.deb ."
                  WORKING_DIRECTORY ${boost} OUTPUT_QUIET ERROR_QUIET)
  find_path(QUORATE_BOOST_HEADERS boost/asio/io_context.hpp HINTS ${boost}/usr/include)
  if(NOT QUORATE_BOOST_HEADERS)
    message(FATAL_ERROR "Quorate's client is built with Boost's headers: apt-get install libboost-dev")
  endif()
endif()

file(GLOB sources CONFIGURE_DEPENDS ${root}/src/client/library/*.cc ${root}/src/env/posix/certificate_*.cc)
list(FILTER sources EXCLUDE REGEX "_test\\.cc$")
foreach(file base/bytes base/check base/codec base/quantities base/result client/cluster_call client/cluster_connection client/endpoint
             env/posix/host_port env/posix/listed_keys
             env/posix/pem_file env/posix/scoped_ca env/keys/self_signed env/posix/tls_context env/posix/tls_session net/http/grpc
             net/client/grpc_client net/client/h2_client_session net/http/h2_transport net/reactor net/readiness net/send_batch
             net/tcp_stream net/timer_wheel net/tls_stream)
  list(APPEND sources ${root}/src/${file}.cc)
endforeach()
# These files compile quickly, and their file-local names would clash in a unity build.
foreach(file base/base64 base/text env/posix/key_store net/byte_queue txn/sql/ledger txn/sql/names txn/sql/two_phase_commit)
  list(APPEND sources ${root}/src/${file}.cc)
  set_source_files_properties(${root}/src/${file}.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endforeach()

# The packaging targets build the library under this name.
add_library(quorate_client_package ${sources} ${CMAKE_CURRENT_SOURCE_DIR}/stand_ins.cc)
add_library(Quorate::client ALIAS quorate_client_package)
set_target_properties(quorate_client_package PROPERTIES
  EXPORT_NAME client OUTPUT_NAME quorate-client CXX_STANDARD 23 CXX_STANDARD_REQUIRED ON
  VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
  UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 20)  # Headers take most of the compile time.
target_compile_features(quorate_client_package PUBLIC cxx_std_20)  # The public headers need no more.
target_compile_options(quorate_client_package PRIVATE -w)  # The including project's -Werror must not apply here.
target_compile_definitions(quorate_client_package PRIVATE BOOST_ASIO_NO_DEPRECATED BOOST_ASIO_NO_TS_EXECUTORS)
target_include_directories(quorate_client_package
  PUBLIC $<BUILD_INTERFACE:${root}/include> $<INSTALL_INTERFACE:include>
  PRIVATE ${root}/src)
target_include_directories(quorate_client_package SYSTEM PRIVATE ${QUORATE_BOOST_HEADERS})
target_link_libraries(quorate_client_package PUBLIC Threads::Threads PRIVATE OpenSSL::SSL nghttp2)

# By default, nothing is installed if Quorate is part of another project.
option(QUORATE_INSTALL "cmake --install puts Quorate in place" ${PROJECT_IS_TOP_LEVEL})
if(NOT QUORATE_INSTALL)
  return()
endif()

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/Quorate)
install(TARGETS quorate_client_package EXPORT Quorate COMPONENT development)
install(DIRECTORY ${root}/include/quorate DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
install(EXPORT Quorate NAMESPACE Quorate:: FILE QuorateTargets.cmake DESTINATION ${package} COMPONENT development)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/QuorateConfigVersion.cmake
                                 VERSION ${PROJECT_VERSION} COMPATIBILITY SameMajorVersion)
file(RELATIVE_PATH up /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(quorate-client.pc.in quorate-client.pc @ONLY)
install(FILES QuorateConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/QuorateConfigVersion.cmake
        DESTINATION ${package} COMPONENT development)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/quorate-client.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
