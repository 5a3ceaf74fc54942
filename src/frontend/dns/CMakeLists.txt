# Separate from etcd's frontend, because it needs neither protobuf nor the state machine.
quorate_library(dns DEPS quorate_base quorate_env quorate_net)
quorate_tests(dns)
