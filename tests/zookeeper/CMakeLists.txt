# Black-box tests of the ZooKeeper port. With QUORATE_REAL_ZOOKEEPER=1, the same tests run against Debian's ZooKeeper.
quorate_protocol_test(zookeeper.back_to_back raft back_to_back_test.py)
quorate_protocol_test(zookeeper.sessions raft sessions_test.py)
quorate_process_test(zookeeper.bad_input bad_input_test.py)
quorate_process_test(zookeeper.extensions extensions_test.py)
quorate_process_test(zookeeper.load load_test.py)
quorate_process_test(zookeeper.four_letter_words four_letter_words_test.py)
quorate_protocol_test(zookeeper.zoo_cfg raft zoo_cfg_test.py)
# Debian's Python has kazoo.
quorate_protocol_command(zookeeper.clients raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/clients_test.py)
quorate_protocol_command(zookeeper.auth raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/auth_test.py)
foreach(suite sessions bad_input load clients zoo_cfg auth)
  quorate_labelled_test(zookeeper.${suite}_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py --slow)
endforeach()
quorate_process_test(zookeeper.znode znode_test.py)
quorate_protocol_command(zookeeper.import raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/import_test.py)
quorate_labelled_test(zookeeper.import_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/import_test.py --slow)
set_tests_properties(zookeeper.sessions PROPERTIES COST 100)  # Starts the longest test first.
