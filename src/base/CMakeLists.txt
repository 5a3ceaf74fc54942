quorate_library(base DEPS quorate_openssl)
target_compile_definitions(quorate_base PRIVATE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
target_link_libraries(quorate_base PUBLIC Threads::Threads PRIVATE absl::symbolize)
quorate_tests(base)

# The version is a separate library, so that a new commit recompiles one file and relinks only the programs that use it.
set(version ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(quorate_write_version BYPRODUCTS ${version} VERBATIM
                  COMMAND ${CMAKE_COMMAND} -D SOURCE=${PROJECT_SOURCE_DIR} -D VERSION=${PROJECT_VERSION} -D OUT=${version}
                          -P ${PROJECT_SOURCE_DIR}/cmake/write_version.cmake)
add_library(quorate_version STATIC ${version})
add_dependencies(quorate_version quorate_write_version)
target_link_libraries(quorate_version PRIVATE quorate_options)
