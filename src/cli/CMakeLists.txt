# Builds the main executable, build/<preset>/quorate. Everything except main() is a library, so that tests can link it.
quorate_sources(cli_sources FALSE)
list(FILTER cli_sources EXCLUDE REGEX "/(main|arc4random|without_sim|without_extras)\\.cc$")
# The extras are the commands that `make run` leaves out. without_extras.cc takes their place.
set(extra_sources ${cli_sources})
list(FILTER extra_sources INCLUDE REGEX "/cli/(bench/|import/|kubernetes/|[a-z]+_compat/|(consul|zookeeper)_commands\\.cc)")
list(REMOVE_ITEM cli_sources ${extra_sources})

quorate_units(extra_units "${extra_sources}" extra_units)
add_library(quorate_cli_extras OBJECT ${extra_units})
quorate_compile_quickly(quorate_cli_extras cold)
find_library(YAML_STATIC libyaml.a REQUIRED)
target_link_libraries(quorate_cli_extras PUBLIC quorate_cli quorate_agent quorate_import quorate_pod quorate_load ${YAML_STATIC})
add_library(quorate_cli_without_extras OBJECT without_extras.cc)
quorate_compile_quickly(quorate_cli_without_extras cold)
target_link_libraries(quorate_cli_without_extras PUBLIC quorate_cli)

quorate_units(cli_units "${cli_sources}" units)
add_library(quorate_cli STATIC ${cli_units})
quorate_compile_quickly(quorate_cli cold)  # Commands mostly wait for a server.
target_link_libraries(quorate_cli PUBLIC quorate_options quorate_server quorate_toolkit quorate_undo quorate_client_library quorate_sql_steps)
set(notices ${CMAKE_CURRENT_BINARY_DIR}/notices.cc)
add_custom_command(OUTPUT ${notices} COMMAND ${PROJECT_SOURCE_DIR}/tools/make-notices ${notices} VERBATIM
                   DEPENDS ${PROJECT_SOURCE_DIR}/tools/make-notices ${PROJECT_SOURCE_DIR}/packaging/linked.txt ${PROJECT_SOURCE_DIR}/LICENSE)
target_sources(quorate_cli PRIVATE ${notices})
quorate_tests(cli DEPS quorate_cli_extras)

add_library(quorate_main OBJECT main.cc)
target_link_libraries(quorate_main PUBLIC quorate_cli)

# The tests use this program, which has the same commands as that of `make run`.
add_executable(quorate_without_extras without_sim.cc)
target_link_libraries(quorate_without_extras PRIVATE quorate_main quorate_cli_without_extras)
target_link_options(quorate_without_extras PRIVATE ${QUORATE_TEST_LINK_OPTIONS})

add_executable(quorate $<TARGET_OBJECTS:quorate_main>)
set(optimized base env consensus wal replica store store_rocksdb coord host spaces net worker proto frontend zookeeper consul dns txn
              ledger_proto journal backup monitor sql server client client_library)
if(QUORATE_WITH_EXTRAS)
  target_link_libraries(quorate PRIVATE quorate_cli_extras)
  list(APPEND optimized load)
else()
  target_link_libraries(quorate PRIVATE quorate_cli_without_extras)
endif()
if(QUORATE_WITH_SIM)
  target_link_libraries(quorate PRIVATE quorate_sim)
else()
  target_sources(quorate PRIVATE without_sim.cc)
endif()
# Release builds use jemalloc (docs/dev/design/004-cost-of-a-request.md). Sanitizers have their own allocators.
if(CMAKE_BUILD_TYPE STREQUAL Release)
  find_library(JEMALLOC_LIBRARY NAMES libjemalloc_pic.a REQUIRED)
  target_link_libraries(quorate PRIVATE ${JEMALLOC_LIBRARY})
  # The linker keeps the first definition of an inline function. List the optimized objects first, so that it does not keep a cold one.
  foreach(library ${optimized})
    target_sources(quorate PRIVATE $<TARGET_OBJECTS:quorate_${library}>)
  endforeach()
  target_sources(quorate PRIVATE $<$<BOOL:${QUORATE_WITH_SIM}>:$<TARGET_OBJECTS:quorate_sim>>)
  # Makes the program portable to most Linux systems. libgcc_s stays shared, because the static one needs a newer glibc.
  target_sources(quorate PRIVATE arc4random.cc)
  set(linked ${CMAKE_CURRENT_BINARY_DIR}/linked.d)
  target_link_options(quorate PRIVATE -static-libstdc++ -Wl,--dependency-file=${linked})
  add_custom_command(TARGET quorate POST_BUILD COMMAND ${PROJECT_SOURCE_DIR}/tools/check_symbols $<TARGET_FILE:quorate> 2.34 VERBATIM)
  if(NOT CMAKE_CROSSCOMPILING)  # The check asks this machine's dpkg. A cross build links the same packages.
    add_custom_command(TARGET quorate POST_BUILD COMMAND ${PROJECT_SOURCE_DIR}/tools/make-notices --check ${linked} VERBATIM)
  endif()
endif()
target_link_options(quorate PRIVATE -Wl,--gc-sections)  # Saves 1.5 MiB of memory at startup.
set_target_properties(quorate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# Built on request only.
add_executable(echo_server EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/echo_server.cc)
target_link_libraries(echo_server PRIVATE quorate_net quorate_proto)
set_target_properties(echo_server PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
