quorate_library(store DEPS quorate_base quorate_env absl::btree absl::flat_hash_set absl::hash absl::inlined_vector)
quorate_tests(store)

find_package(benchmark QUIET)
if(benchmark_FOUND)  # built on request only
  add_executable(store_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/store_bench.cc)
  target_link_libraries(store_bench PRIVATE quorate_store benchmark::benchmark)
endif()

add_subdirectory(engine_rocksdb)
