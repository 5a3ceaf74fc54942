find_library(CRYPTO_STATIC libcrypto.a REQUIRED)
# The status page is one file with its own style and script; the program carries it as a string.
set(page ${CMAKE_CURRENT_SOURCE_DIR}/status/page.html)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page})
file(READ ${page} STATUS_PAGE)
string(REPLACE "\n" ")page\"\nR\"page(\n" STATUS_PAGE "${STATUS_PAGE}")
configure_file(status/page.cc.in ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc @ONLY)
quorate_library(server DEPS quorate_node quorate_backup quorate_base quorate_env quorate_consensus quorate_wal quorate_replica quorate_store quorate_store_rocksdb
                quorate_coord quorate_host quorate_spaces quorate_net quorate_worker quorate_frontend quorate_zookeeper quorate_consul)
target_link_libraries(quorate_server PUBLIC quorate_boost quorate_dns PRIVATE ${CRYPTO_STATIC} dl)
target_sources(quorate_server PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc)
quorate_tests(server)
