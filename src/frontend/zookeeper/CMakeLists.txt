# Apart from etcd's frontend: it needs neither sockets nor protobuf, so the simulator runs it too.
quorate_library(zookeeper DEPS quorate_base quorate_env quorate_coord quorate_openssl)
quorate_tests(zookeeper DEPS quorate_host)
