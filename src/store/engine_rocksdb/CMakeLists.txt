# A separate library, so that the simulator and most tests do not link RocksDB. It is linked statically, so that the server is a single file.
find_library(ROCKSDB_STATIC NAMES librocksdb.a REQUIRED)
set(rocksdb_needs "")
foreach(lib snappy lz4 zstd bz2 z)
  find_library(ROCKSDB_NEEDS_${lib} NAMES lib${lib}.a REQUIRED)
  list(APPEND rocksdb_needs ${ROCKSDB_NEEDS_${lib}})
endforeach()
quorate_library(store_rocksdb DEPS quorate_store ${ROCKSDB_STATIC} ${rocksdb_needs} Threads::Threads ${CMAKE_DL_LIBS})
quorate_tests(store_rocksdb)

add_executable(keyspace_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/keyspace_bench.cc)  # built on request only
target_link_libraries(keyspace_bench PRIVATE quorate_store_rocksdb)
