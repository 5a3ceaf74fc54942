quorate_library(wal DEPS quorate_base quorate_env quorate_consensus absl::flat_hash_map)
quorate_tests(wal)
