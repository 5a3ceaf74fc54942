find_library(CRYPT_STATIC libcrypt.a REQUIRED)
find_library(CRYPTO_STATIC libcrypto.a REQUIRED)
quorate_library(frontend DEPS quorate_base quorate_version quorate_coord quorate_dtx quorate_net quorate_proto)
target_link_libraries(quorate_frontend PRIVATE ${CRYPT_STATIC} ${CRYPTO_STATIC} dl)
quorate_tests(frontend DEPS quorate_host quorate_worker)
# The same on an edge, with the group in another thread. There a stream's requests are all read before the first is answered, as far as they have come.
set(excluded GatewayTest.AStreamOfRequestsIsReadAsItsAnswersAreTaken)
if(CMAKE_CXX_FLAGS MATCHES "sanitize=thread")  # The flag below overrides GTEST_FILTER, so repeat what tools/run-tests excludes.
  string(APPEND excluded ":JwtAuthTest.*")
endif()
add_test(NAME frontend.apart COMMAND frontend_test --gtest_filter=-${excluded} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(frontend.apart PROPERTIES ENVIRONMENT QUORATE_GROUP_THREAD=1)
