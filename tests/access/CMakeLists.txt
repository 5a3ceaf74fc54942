# Checks what each port allows a caller without credentials. The route tests use Debian's Python, which has grpcio.
quorate_process_test(access.flags_and_check access_test.py)
quorate_labelled_test(access.routes process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/routes_test.py)
quorate_labelled_test(access.routes_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/routes_test.py --slow)
quorate_labelled_test(access.require_auth process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/require_auth_test.py)
quorate_labelled_test(access.accounting process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/accounting_test.py)
quorate_labelled_test(access.traffic process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/traffic_test.py)
quorate_labelled_test(access.history process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/history_test.py)
quorate_labelled_test(access.undo process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/undo_test.py)
