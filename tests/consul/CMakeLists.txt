# Consul's ports from outside. With QUORATE_REAL_CONSUL=1 the same tests run against Consul 1.8.7.
quorate_process_test(consul.back_to_back back_to_back_test.py)
quorate_protocol_test(consul.members raft members_test.py)
quorate_process_test(consul.bad_input bad_input_test.py)
quorate_process_test(consul.beyond beyond_test.py)
quorate_process_test(consul.operating operating_test.py)
# Debian's Python has python-consul2.
quorate_labelled_test(consul.clients process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/clients_test.py)
foreach(suite members clients)
  quorate_labelled_test(consul.${suite}_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py --slow)
endforeach()
quorate_labelled_test(consul.back_to_back_slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/back_to_back_test.py --slow --sequences 210)
foreach(suite dns dns_users checks agent import)
  quorate_labelled_test(consul.${suite} process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  quorate_labelled_test(consul.${suite}_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py --slow)
endforeach()

get_directory_property(suites TESTS)
set_property(TEST ${suites} PROPERTY SKIP_RETURN_CODE 77)
