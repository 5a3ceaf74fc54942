# Tests deploy/kubernetes, using Debian's Python for its YAML module. Skipped if a network namespace or Kubernetes is unavailable.
set(pods_test /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/pods_test.py)
quorate_labelled_test(kubernetes.pods process raft ${pods_test} short)
quorate_labelled_test(kubernetes.pods.paxos matrix paxos ${pods_test} mock)
quorate_labelled_test(kubernetes.pods.zab matrix zab ${pods_test} mock)
quorate_labelled_test(kubernetes.new matrix raft ${pods_test} 1.34)
quorate_labelled_test(kubernetes.old matrix raft ${pods_test} 1.20)
quorate_labelled_test(kubernetes.ipv6 matrix raft ${pods_test} 1.34 chart_installs_upgrades_and_serves_every_protocol_with_tls)
set_property(TEST kubernetes.ipv6 APPEND PROPERTY ENVIRONMENT QUORATE_TEST_HOST=::1)
quorate_labelled_test(kubernetes.chart matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/chart_test.py)
quorate_labelled_test(kubernetes.undo matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/undo_namespace_test.py)
set_tests_properties(kubernetes.pods kubernetes.pods.paxos kubernetes.pods.zab kubernetes.new kubernetes.old kubernetes.chart
                     kubernetes.ipv6 kubernetes.undo PROPERTIES SKIP_RETURN_CODE 77)
