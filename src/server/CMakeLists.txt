find_library(CRYPTO_STATIC libcrypto.a REQUIRED)
quorate_library(server DEPS quorate_node quorate_backup quorate_monitor quorate_sql quorate_base quorate_env quorate_consensus quorate_wal quorate_replica quorate_store quorate_store_rocksdb
                quorate_coord quorate_host quorate_spaces quorate_net quorate_worker quorate_frontend quorate_zookeeper quorate_consul)
target_link_libraries(quorate_server PUBLIC quorate_boost quorate_dns PRIVATE ${CRYPTO_STATIC} dl)
quorate_tests(server)
