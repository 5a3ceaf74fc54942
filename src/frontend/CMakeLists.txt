quorate_library(frontend DEPS quorate_base quorate_version quorate_coord quorate_ledger_proto quorate_net quorate_proto)
target_link_libraries(quorate_frontend PRIVATE lib::crypt lib::re2 quorate_openssl)

if(NOT QUORATE_TESTS)
  return()
endif()
quorate_tests(frontend DEPS quorate_host quorate_worker)
# Runs the same tests with the frontend on a worker thread and the group on another thread. One test is excluded, because a worker reads
# all requests that have arrived on a stream before the first one is answered.
set(excluded GatewayTest.AStreamOfRequestsIsReadAsItsAnswersAreTaken)
if(CMAKE_CXX_FLAGS MATCHES "sanitize=thread")  # The flag below overrides GTEST_FILTER, so repeat what tools/run-tests excludes.
  string(APPEND excluded ":JwtAuthTest.*")
endif()
quorate_add_unit_test(frontend.apart frontend_test --gtest_filter=-${excluded})
set_tests_properties(frontend.apart PROPERTIES ENVIRONMENT QUORATE_GROUP_THREAD=1)
