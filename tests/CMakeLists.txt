# Tests of real processes: they drive build/<preset>/quorate and mostly wait, so several run at a time. Label `process`: in `make test`; label
# `matrix`: in `make test-full` besides. QUORATE_PROTOCOL tells a suite which protocol its members run.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# What is not Raft: every suite that knows protocols runs on each of them, with label `process` on one, with `matrix` on the others.
set(QUORATE_OTHER_PROTOCOLS paxos zab)

# These have all their clients on edges, whatever the machine; `make test-full` runs every suite so besides.
set(QUORATE_ON_EDGES process.kill.paxos process.catch_up.paxos process.set_back.paxos process.snapshot.zab compat.grpc.zab compat.kube.zab)

function(quorate_labelled_test name label protocol)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 3600
                       ENVIRONMENT "QUORATE_BINARY=$<TARGET_FILE:quorate>;QUORATE_PROTOCOL=${protocol}")
  if(name IN_LIST QUORATE_ON_EDGES)
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT QUORATE_REACTORS=3 QUORATE_HOME_CONNECTIONS=0)
  endif()
endfunction()

function(quorate_process_test name script)
  quorate_labelled_test(${name} process raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()

# `in_make_test`: the protocol besides Raft that `make test` runs the command on; raft: none, where time is dear.
function(quorate_protocol_command name in_make_test)
  quorate_labelled_test(${name} process raft ${ARGN})
  foreach(protocol ${QUORATE_OTHER_PROTOCOLS})
    set(label matrix)
    if(protocol STREQUAL in_make_test)
      set(label process)
    endif()
    quorate_labelled_test(${name}.${protocol} ${label} ${protocol} ${ARGN})
  endforeach()
endfunction()

function(quorate_protocol_test name in_make_test script)
  quorate_protocol_command(${name} ${in_make_test} ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()

quorate_protocol_test(process.kill paxos process/kill_test.py)
quorate_protocol_test(process.damage zab process/damage_test.py)
quorate_protocol_test(process.damage_matrix raft process/damage_matrix_test.py)
quorate_process_test(formats.golden formats/golden_test.py)
quorate_protocol_test(process.garbage zab process/garbage_test.py)
quorate_protocol_test(process.membership zab process/membership_test.py)
quorate_protocol_test(process.catch_up paxos process/catch_up_test.py)
quorate_protocol_test(process.set_back paxos process/set_back_test.py)
quorate_labelled_test(process.snapshot_rate matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/snapshot_rate_test.py)
quorate_protocol_test(process.snapshot zab process/snapshot_test.py)
quorate_protocol_test(process.full_disk paxos process/full_disk_test.py)
quorate_process_test(process.disk_faults process/disk_faults_test.py a_start_serves_everything_or_ends_with_the_error)
quorate_labelled_test(process.disk_faults_load matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/disk_faults_test.py
                      under_load_it_goes_on_when_it_is_over_or_ends_and_says_so)
quorate_process_test(process.restore_faults process/restore_faults_test.py)
quorate_process_test(process.drivers process/drivers_test.py)
set_tests_properties(process.drivers PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(process.flags process/flags_test.py)
quorate_process_test(process.metrics process/metrics_test.py)
quorate_process_test(process.service process/service_test.py)
quorate_process_test(process.reactors process/reactors_test.py)
quorate_process_test(process.tls process/tls_test.py)
quorate_process_test(docs.pages docs/pages_test.py)
quorate_protocol_test(process.auth raft process/auth_test.py)
quorate_protocol_test(process.locks raft process/locks_test.py)
quorate_process_test(transactions transactions/transactions_test.py)
quorate_process_test(transactions.recovery transactions/recovery_test.py)
quorate_process_test(transactions.examples transactions/examples_test.py)
set_tests_properties(transactions transactions.recovery transactions.examples PROPERTIES SKIP_RETURN_CODE 77)
quorate_labelled_test(transactions.databases matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/databases_test.py)
quorate_labelled_test(transactions.paxos matrix paxos ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/transactions_test.py)
quorate_labelled_test(transactions.zab matrix zab ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/transactions_test.py)
set_tests_properties(transactions.databases transactions.paxos transactions.zab PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(client_library.programs client_library/client_library_test.py)
add_executable(lock_cases client_library/lock_cases.cc)
target_link_libraries(lock_cases PRIVATE quorate_client_library gtest gtest_main)
target_compile_options(lock_cases PRIVATE ${QUORATE_TEST_OPTIONS})
quorate_protocol_test(process.lock_clients raft process/lock_clients_test.py)

# The simulator's trace page, the status page and a websocket in a real browser; skipped where there is none.
quorate_process_test(browser.trace_page browser/trace_page_test.py $<TARGET_FILE:quorate>)
quorate_process_test(browser.status_page browser/status_page_test.py)
quorate_process_test(browser.websocket browser/websocket_test.py)
set_tests_properties(browser.trace_page browser.status_page browser.websocket PROPERTIES SKIP_RETURN_CODE 77)

include(fuzz/mutations.cmake)
add_subdirectory(crash_lab)
add_subdirectory(packaging)
add_subdirectory(zookeeper)
add_test(NAME mutants.places COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/mutants/places_test.py)

add_subdirectory(compat)
quorate_protocol_test(compat.etcdctl raft compat/etcdctl_test.py)
# Quorate's program called etcdctl, beside the real one.
quorate_process_test(compat.called_etcdctl compat/called_etcdctl_test.py)
quorate_labelled_test(compat.called_etcdctl_all matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/compat/called_etcdctl_test.py
                      --all --nodes 3)
quorate_protocol_test(compat.gateway raft compat/gateway_test.py)
if(TARGET grpc_api)
  quorate_protocol_test(compat.grpc zab compat/grpc_api_test.py --binary $<TARGET_FILE:grpc_api>)
endif()
quorate_protocol_test(compat.failover paxos compat/failover_test.py)

# `quorate` typed as etcdctl is, and Kubernetes' requests (with Debian's Python, which has gRPC; skipped where it has not).
quorate_process_test(compat.cli compat/cli_test.py)
quorate_process_test(compat.http1 compat/http1_test.py)
set_property(TEST compat.http1 APPEND PROPERTY ENVIRONMENT "QUORATE_NET_TEST=$<TARGET_FILE:net_test>")
quorate_process_test(compat.certificates compat/certificates_test.py)
quorate_process_test(compat.import compat/import_test.py)
quorate_process_test(compat.snapshot compat/etcd_snapshot_test.py)
quorate_process_test(compat.etcd_directory compat/etcd_directory_test.py)
quorate_process_test(compat.start compat/etcd_start_test.py)
quorate_protocol_command(compat.kube zab /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/compat/kube/kube_test.py)
# The etcd3 client of the npm registry, which the test installs; skipped where it cannot.
quorate_protocol_test(compat.npm "" compat/npm/npm_test.py)
foreach(name compat.kube compat.kube.paxos compat.kube.zab compat.npm compat.npm.paxos compat.npm.zab)
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
