# quorate-drivers is a separate program that links the databases' client libraries, so that `quorate` does not depend on them.
# It is built only if libpq and MariaDB's client library are installed.
pkg_check_modules(LIBPQ IMPORTED_TARGET libpq)
pkg_check_modules(LIBMARIADB IMPORTED_TARGET libmariadb)
if(LIBPQ_FOUND AND LIBMARIADB_FOUND)
  quorate_sources(sources FALSE)
  quorate_units(units "${sources}" units)
  add_executable(quorate-drivers ${units})
  quorate_compile_quickly(quorate-drivers cold)
  target_include_directories(quorate-drivers PRIVATE ${CMAKE_SOURCE_DIR}/include)
  target_link_libraries(quorate-drivers PRIVATE quorate_options quorate_version quorate_sql_steps PkgConfig::LIBPQ PkgConfig::LIBMARIADB)
  if(QUORATE_PORTABLE)  # The compiler's libstdc++ is newer than Debian's.
    target_link_options(quorate-drivers PRIVATE -static-libstdc++)
  endif()
  set_target_properties(quorate-drivers PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

  # Built on request only.
  add_executable(transactions_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/transactions.cc)
  target_link_libraries(transactions_bench PRIVATE Quorate::client PkgConfig::LIBPQ PkgConfig::LIBMARIADB)
  set_target_properties(transactions_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
else()
  message(STATUS "quorate-drivers is not built: libpq-dev or libmariadb-dev is missing")
endif()
