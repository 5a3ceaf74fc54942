quorate_library(backup COLD "restore/(backup_identity|data_directory_reader|directory_set|point_in_time|rebuild|progress|promote|recover|restore_spaces|uncommitted_entries)" "etcd/etcd_(database|directory|membership|migration)"
                DEPS quorate_node quorate_spaces)
quorate_tests(backup)
