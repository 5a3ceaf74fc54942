# Separate from etcd's frontend. It needs neither sockets nor protobuf, so the simulator can run it.
quorate_library(zookeeper DEPS quorate_base quorate_env quorate_requests quorate_coord quorate_openssl)
quorate_tests(zookeeper DEPS quorate_host)
