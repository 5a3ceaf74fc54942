# Apart from etcd's frontend: it needs neither protobuf nor a state.
quorate_library(dns DEPS quorate_base quorate_env quorate_net)
quorate_tests(dns)
