# What each port gives to a caller without credentials. Debian's Python has grpcio.
quorate_process_test(access.flags_and_check access_test.py)
quorate_labelled_test(access.routes process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/routes_test.py)
quorate_labelled_test(access.routes_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/routes_test.py --slow)
