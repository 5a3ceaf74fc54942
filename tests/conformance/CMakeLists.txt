# The conformance suite of the client libraries. The suite itself builds the drivers of the other languages.
if(NOT TARGET quorate-drivers)
  return()
endif()
pkg_check_modules(DATABASE_CLIENTS REQUIRED IMPORTED_TARGET libpq libmariadb)
add_executable(conformance_driver driver.cc)
target_link_libraries(conformance_driver PRIVATE quorate_client_library PkgConfig::DATABASE_CLIENTS)
target_compile_options(conformance_driver PRIVATE ${QUORATE_TEST_OPTIONS})
add_dependencies(conformance_driver quorate-drivers)

quorate_process_test(conformance conformance_test.py)
quorate_labelled_test(conformance.slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/conformance_test.py --slow)
foreach(suite connections recipes operators frameworks)
  quorate_process_test(conformance.${suite} ${suite}_test.py)
  quorate_labelled_test(conformance.${suite}.slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py --slow)
endforeach()
quorate_process_test(conformance.basics basics_test.py)
quorate_process_test(conformance.share share_test.py)
quorate_process_test(conformance.services services_test.py)
quorate_labelled_test(conformance.services.slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/services_test.py --slow)
# With MySQL and the current frameworks, which come from conda-forge.
quorate_labelled_test(conformance.current matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/current_versions_test.py)
set_tests_properties(conformance.current PROPERTIES SKIP_RETURN_CODE 77)
# These suites build the same drivers.
set_tests_properties(conformance conformance.slow conformance.connections conformance.connections.slow conformance.recipes conformance.recipes.slow
                     conformance.basics conformance.share conformance.services conformance.services.slow
                     conformance.operators conformance.operators.slow conformance.frameworks conformance.frameworks.slow conformance.current
                     PROPERTIES RESOURCE_LOCK conformance_drivers)
quorate_process_test(conformance.python python_test.py)
quorate_labelled_test(conformance.go process raft ${CMAKE_COMMAND} -E chdir ${PROJECT_SOURCE_DIR}/clients/go
                      env GOCACHE=${PROJECT_SOURCE_DIR}/build/go-cache go test -count=1 ./...)
quorate_labelled_test(conformance.install matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/install_test.py)
