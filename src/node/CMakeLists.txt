quorate_library(node COLD . DEPS quorate_lifecycle quorate_store_rocksdb quorate_net quorate_frontend quorate_zookeeper quorate_consul quorate_dns
                quorate_boost)
target_link_libraries(quorate_node PRIVATE quorate_openssl)
quorate_tests(node)
