quorate_library(backup COLD "restore/(node_recovery|progress|promote|recover|restore_spaces)" "etcd/etcd_(database|directory|membership|migration)"
                DEPS quorate_node quorate_spaces)
quorate_tests(backup)
