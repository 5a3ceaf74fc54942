# Fleets of real nodes with spaces.
quorate_protocol_test(spaces.life raft life_test.py)
quorate_protocol_test(spaces.moves raft moves_test.py)
quorate_process_test(spaces.many many_test.py)
quorate_labelled_test(spaces.thousand matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/many_test.py --thousand)
quorate_protocol_command(spaces.doors raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/doors_test.py)
quorate_labelled_test(spaces.isolation process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/isolation_test.py)
quorate_labelled_test(spaces.idle_doors matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/idle_doors_test.py)
