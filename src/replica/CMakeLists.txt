quorate_library(replica DEPS quorate_base quorate_env quorate_consensus quorate_wal absl::flat_hash_map absl::btree)
target_link_libraries(quorate_replica PRIVATE quorate_openssl)
quorate_tests(replica)
