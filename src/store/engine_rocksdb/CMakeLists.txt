# A separate library, so that the simulator and most tests do not link RocksDB.
quorate_library(store_rocksdb DEPS quorate_store lib::rocksdb Threads::Threads ${CMAKE_DL_LIBS})
quorate_tests(store_rocksdb)

add_executable(keyspace_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/keyspace_bench.cc)  # built on request only
target_link_libraries(keyspace_bench PRIVATE quorate_store_rocksdb)
