find_library(CRYPT_STATIC libcrypt.a REQUIRED)
find_library(CRYPTO_STATIC libcrypto.a REQUIRED)
quorate_library(frontend DEPS quorate_base quorate_version quorate_coord quorate_dtx quorate_net quorate_proto)
target_link_libraries(quorate_frontend PRIVATE ${CRYPT_STATIC} ${CRYPTO_STATIC} dl)
quorate_tests(frontend DEPS quorate_host quorate_edge)
# The same with the group in another thread, in `make test-sanitize`: under tsan it shows that values alone pass between them. Left out is what looks at the
# group's doings without waiting for it, downloads, and how full a connection is, which the test's own thread does not tell.
set(together AuthServiceTest.WhoIsRefusedForBeingUnknownHere* SnapshotCallTest.* GatewayTest.A* GatewayTest.WatchesAre* LockServiceTest.Observers*
             WatchStreamTest.AFull* WatchStreamTest.*WhileAWatchIsBehind)
list(JOIN together ":" together)
add_test(NAME frontend.apart COMMAND frontend_test --gtest_filter=-${together} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(frontend.apart PROPERTIES ENVIRONMENT QUORATE_GROUP_THREAD=1 LABELS apart)
