# Builds the main executable, build/<preset>/quorate. Everything except main() is a library, so that tests can link it.
quorate_sources(cli_sources FALSE)
list(FILTER cli_sources EXCLUDE REGEX "/(main|arc4random)\\.cc$")
quorate_units(cli_units "${cli_sources}" units)
add_library(quorate_cli STATIC ${cli_units})
quorate_compile_quickly(quorate_cli cold)  # Commands mostly wait for a server.
target_link_libraries(quorate_cli PUBLIC quorate_options quorate_server quorate_toolkit quorate_undo quorate_client_library quorate_sql_steps
                                         quorate_agent quorate_import quorate_export quorate_pod quorate_load lib::yaml)
set(notices ${CMAKE_CURRENT_BINARY_DIR}/notices.cc)
add_custom_command(OUTPUT ${notices} VERBATIM
                   COMMAND ${PROJECT_SOURCE_DIR}/tools/make-notices $<IF:$<BOOL:${QUORATE_PORTABLE}>,--all,--own> ${notices}
                   DEPENDS ${PROJECT_SOURCE_DIR}/tools/make-notices ${PROJECT_SOURCE_DIR}/packaging/linked.txt ${PROJECT_SOURCE_DIR}/LICENSE)
target_sources(quorate_cli PRIVATE ${notices})
quorate_tests(cli)

add_library(quorate_main OBJECT main.cc)
target_link_libraries(quorate_main PUBLIC quorate_cli)

add_executable(quorate $<TARGET_OBJECTS:quorate_main>)
target_link_libraries(quorate PRIVATE quorate_cli)
target_link_options(quorate PRIVATE -Wl,--gc-sections)  # Saves 1.5 MiB of memory at startup.
set_target_properties(quorate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

if(CMAKE_BUILD_TYPE STREQUAL Release)
  # Release builds use jemalloc (docs/dev/design/004-cost-of-a-request.md). Sanitizers have their own allocators.
  target_link_libraries(quorate PRIVATE lib::jemalloc)
  target_link_options(quorate PRIVATE LINKER:--export-dynamic-symbol=mallctl)  # For profilers, such as tests/harness/work_meter.c.
  # The linker keeps the first definition of an inline function. List the optimized objects first, so that it does not keep a cold one.
  foreach(library base env consensus wal replica store store_rocksdb coord host spaces net worker proto frontend zookeeper consul dns txn
                  ledger_proto journal backup monitor sql server client client_library load)
    target_sources(quorate PRIVATE $<TARGET_OBJECTS:quorate_${library}>)
  endforeach()
endif()

# Makes the program run on most Linux systems. libgcc_s stays shared, because the static one needs a newer glibc.
if(QUORATE_PORTABLE)
  target_sources(quorate PRIVATE arc4random.cc)
  set(linked ${CMAKE_CURRENT_BINARY_DIR}/linked.d)
  set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)  # The linker writes only one such file, and CMake would ask for its own.
  target_link_options(quorate PRIVATE -static-libstdc++ -Wl,--dependency-file=${linked})
  add_custom_command(TARGET quorate POST_BUILD COMMAND ${PROJECT_SOURCE_DIR}/tools/check_symbols $<TARGET_FILE:quorate> 2.34 VERBATIM)
  if(NOT CMAKE_CROSSCOMPILING)  # The check asks this machine's dpkg. A cross build links the same packages.
    add_custom_command(TARGET quorate POST_BUILD COMMAND ${PROJECT_SOURCE_DIR}/tools/make-notices --check ${linked} VERBATIM)
  endif()
endif()

# Never built. It puts the files that only some builds link into every compilation database.
add_library(quorate_optional_sources OBJECT EXCLUDE_FROM_ALL arc4random.cc)
target_link_libraries(quorate_optional_sources PRIVATE quorate_options)

# Built on request only.
add_executable(echo_server EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/echo_server.cc)
target_link_libraries(echo_server PRIVATE quorate_net quorate_proto)
set_target_properties(echo_server PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
