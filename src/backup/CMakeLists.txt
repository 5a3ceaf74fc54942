quorate_library(backup COLD "restore/(backup_identity|data_directory_reader|directory_set|point_in_time|rebuild|progress|promote|recover|restore_spaces|uncommitted_entries|zookeeper_replay)" "etcd/etcd_(database|directory|membership|migration)" zookeeper/
                DEPS quorate_node quorate_spaces lib::snappy lib::z)
quorate_tests(backup)
