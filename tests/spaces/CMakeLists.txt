# Fleets of real nodes with spaces.
quorate_protocol_test(spaces.life raft life_test.py)
quorate_protocol_test(spaces.moves raft moves_test.py)
quorate_process_test(spaces.many many_test.py)
quorate_labelled_test(spaces.thousand matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/many_test.py --thousand)
