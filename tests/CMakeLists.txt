# The process suites run build/<preset>/quorate. They mostly wait, so several run in parallel. `make test` runs the label `quick`,
# `make test-ci` the rest of the label `process`, and `make test-full` also the label `matrix`.
# QUORATE_PROTOCOL selects the protocol of a suite's members.
find_program(Python3_EXECUTABLE python3 HINTS /usr/bin REQUIRED)  # The system's Python has pytest and the client libraries.

# The protocols other than Raft. A suite that is registered with quorate_protocol_command also runs on each of them.
set(QUORATE_OTHER_PROTOCOLS paxos zab)

# These suites serve all clients on worker threads, on any machine. `make test-full` also runs the other suites that way.
set(QUORATE_ON_WORKERS process.kill.paxos process.catch_up.paxos process.rolled_back.paxos process.snapshot compat.grpc.zab compat.kube.zab
                       spaces.limits)

# The suites of `make test`, which cover each main feature and client protocol. They must pass on Debian 12 and 13, and may need only what
# that target installs: no browser, no JDK, and no package of another release.
set(QUORATE_QUICK_SUITES
    process.kill process.catch_up.paxos process.membership process.snapshot process.damage process.damage_matrix process.disk_faults
    process.auth process.tls_command process.locks process.partitions process.doctor process.local process.crash_report process.harness formats.golden
    process.addresses compat.failover compat.import zookeeper.znode zookeeper.watches zookeeper.pauses consul.agent consul.operating
    spaces.lifecycle spaces.routing sites.layouts access.undo transactions transactions.cross_space)

# These suites would have the label `process`, but run only in `make test-full`, so that CI stays 15 minutes below its limit. They test
# tools for developers, or add variants to a feature that another suite covers in CI.
set(QUORATE_FULL_ONLY_SUITES browser.trace_page compat.npm process.build process.kubernetes_load process.rolled_back.paxos
                             process.truncated_log.zab)

function(quorate_labelled_test name label protocol)
  if(name IN_LIST QUORATE_FULL_ONLY_SUITES)
    set(label matrix)
  endif()
  quorate_add_test(${name} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 3600
                       ENVIRONMENT "QUORATE_BINARY=$<TARGET_FILE:quorate>;QUORATE_PROTOCOL=${protocol}")
  if(name IN_LIST QUORATE_QUICK_SUITES)
    set_property(TEST ${name} APPEND PROPERTY LABELS quick)
  endif()
  if(label STREQUAL matrix)  # The limit for a case stays below the suite's, so that a hang shows its stack trace.
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT PYTEST_TIMEOUT=3400)
  endif()
  if(name IN_LIST QUORATE_ON_WORKERS)
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT QUORATE_REACTORS=3 QUORATE_HOME_CONNECTIONS=0)
  endif()
endfunction()

function(quorate_process_test name script)
  quorate_labelled_test(${name} process raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()

# Registers a command once per protocol. Raft and the protocol `in_ci` get the label `process`, and the others get `matrix`. To save
# time, pass raft: CI then runs the command only on Raft.
function(quorate_protocol_command name in_ci)
  quorate_labelled_test(${name} process raft ${ARGN})
  foreach(protocol ${QUORATE_OTHER_PROTOCOLS})
    set(label matrix)
    if(protocol STREQUAL in_ci)
      set(label process)
    endif()
    quorate_labelled_test(${name}.${protocol} ${label} ${protocol} ${ARGN})
  endforeach()
endfunction()

function(quorate_protocol_test name in_ci script)
  quorate_protocol_command(${name} ${in_ci} ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
endfunction()

quorate_protocol_test(process.kill paxos process/kill_test.py)
quorate_protocol_test(process.damage raft process/damage_test.py)
quorate_protocol_test(process.damage_matrix raft process/damage_matrix_test.py)
quorate_process_test(formats.golden formats/golden_test.py)
quorate_protocol_test(process.garbage raft process/garbage_test.py)
quorate_protocol_test(process.membership raft process/membership_test.py)
quorate_protocol_test(process.member_changes raft process/member_changes_test.py)
quorate_protocol_test(process.partial_partition raft process/partial_partition_test.py)
quorate_protocol_test(process.serving_states raft process/serving_states_test.py)
foreach(suite member_changes partial_partition serving_states)
  foreach(protocol raft ${QUORATE_OTHER_PROTOCOLS})
    quorate_labelled_test(process.${suite}_slow.${protocol} matrix ${protocol} ${Python3_EXECUTABLE}
                          ${CMAKE_CURRENT_SOURCE_DIR}/process/${suite}_test.py --slow)
  endforeach()
endforeach()
quorate_protocol_test(process.catch_up paxos process/catch_up_test.py)
quorate_protocol_test(process.rolled_back paxos process/rolled_back_test.py)
quorate_protocol_test(process.truncated_log zab process/truncated_log_test.py)
quorate_protocol_test(process.founding raft process/founding_test.py)
quorate_protocol_test(process.repair raft process/repair_test.py)
quorate_process_test(process.admin_socket process/admin_socket_test.py)
quorate_process_test(process.backups process/backups_test.py)
quorate_process_test(process.foreign_data process/foreign_data_test.py)
quorate_process_test(process.export process/export_test.py)
quorate_process_test(process.variables process/variables_test.py)
quorate_protocol_test(process.upgrade raft process/upgrade_test.py)
quorate_labelled_test(process.snapshot_rate matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/snapshot_rate_test.py)
quorate_protocol_test(process.snapshot raft process/snapshot_test.py)
quorate_protocol_test(process.full_disk raft process/full_disk_test.py)
quorate_protocol_command(process.degraded raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/process/degraded_test.py)
foreach(protocol raft ${QUORATE_OTHER_PROTOCOLS})
  quorate_labelled_test(process.degraded_slow.${protocol} matrix ${protocol} /usr/bin/python3
                        ${CMAKE_CURRENT_SOURCE_DIR}/process/degraded_test.py --slow)
endforeach()
quorate_process_test(process.capacity process/capacity_test.py)
quorate_labelled_test(process.growth process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/process/growth_test.py)
quorate_labelled_test(process.shares process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/process/shares_test.py)
quorate_process_test(process.compaction process/compaction_test.py)
quorate_labelled_test(process.capacity_slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/capacity_test.py --slow)
quorate_protocol_test(process.full_disk_start raft process/full_disk_start_test.py)
quorate_process_test(process.disk_faults process/disk_faults_test.py a_disk_fault_at_startup_loses_no_data_and_any_exit_names_the_error)
quorate_labelled_test(process.disk_faults_load matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/disk_faults_test.py
                      after_a_disk_fault_under_load_the_server_resumes_or_exits_with_the_error)
quorate_process_test(process.restore_faults process/restore_faults_test.py)
quorate_process_test(process.drivers process/drivers_test.py)
set_tests_properties(process.drivers PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(process.flags process/flags_test.py)
quorate_process_test(process.key_commands process/key_commands_test.py)
quorate_process_test(process.addresses process/addresses_test.py)
quorate_process_test(process.addresses_clusters process/addresses_test.py --slow)
set_tests_properties(process.addresses process.addresses_clusters PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(process.kubernetes_load process/kubernetes_load_test.py)
quorate_process_test(process.harness process/harness_test.py)
quorate_process_test(process.crash_report process/crash_report_test.py)
quorate_process_test(process.metrics process/metrics_test.py)
quorate_protocol_test(process.doctor raft process/doctor_test.py)
quorate_labelled_test(process.doctor_slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/doctor_test.py --slow)
quorate_process_test(process.monitoring process/monitoring_test.py)
set_tests_properties(process.monitoring PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(process.service process/service_test.py)
foreach(protocol raft ${QUORATE_OTHER_PROTOCOLS})
  quorate_labelled_test(process.bursts.${protocol} matrix ${protocol} ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/bursts_test.py)
endforeach()
quorate_process_test(process.reactors process/reactors_test.py)
quorate_process_test(process.tls process/tls_test.py)
quorate_process_test(process.tls_command process/tls_command_test.py)
quorate_process_test(process.init process/init_test.py)
quorate_labelled_test(process.init.slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/process/init_test.py --slow)
quorate_process_test(process.local process/local_test.py)
quorate_process_test(process.build process/build_test.py)
quorate_process_test(process.tools process/tools_test.py)
quorate_add_test(docs.api_reference ${CMAKE_SOURCE_DIR}/tools/api-reference --check)
quorate_process_test(docs.pages docs/pages_test.py)
quorate_process_test(docs.secure_guides docs/secure_guides_test.py)
quorate_labelled_test(docs.secure_guides_slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/docs/secure_guides_test.py --slow)
quorate_process_test(docs.metrics_page docs/metrics_page_test.py)
quorate_process_test(docs.commands_page docs/commands_page_test.py)
quorate_protocol_test(process.auth raft process/auth_test.py)
quorate_protocol_test(process.locks raft process/locks_test.py)
quorate_process_test(process.partitions process/partitions_test.py)
quorate_process_test(transactions transactions/transactions_test.py)
quorate_process_test(transactions.recovery transactions/recovery_test.py)
quorate_process_test(transactions.examples transactions/examples_test.py)
set_tests_properties(transactions transactions.recovery transactions.examples PROPERTIES SKIP_RETURN_CODE 77)
quorate_labelled_test(transactions.databases matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/databases_test.py)
quorate_labelled_test(transactions.paxos matrix paxos ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/transactions_test.py)
quorate_labelled_test(transactions.zab matrix zab ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transactions/transactions_test.py)
set_tests_properties(transactions.databases transactions.paxos transactions.zab PROPERTIES SKIP_RETURN_CODE 77)
add_executable(cross_space_cases transactions/cross_space_cases.cc)
target_link_libraries(cross_space_cases PRIVATE quorate_client_library)
target_compile_options(cross_space_cases PRIVATE ${QUORATE_TEST_OPTIONS})
quorate_process_test(transactions.cross_space transactions/cross_space_test.py)
quorate_labelled_test(transactions.cross_space_faults matrix raft ${Python3_EXECUTABLE}
                      ${CMAKE_CURRENT_SOURCE_DIR}/transactions/cross_space_faults_test.py)
set_tests_properties(transactions.cross_space_faults PROPERTIES SKIP_RETURN_CODE 77)
quorate_process_test(client_library.installed client_library/client_library_test.py)
quorate_labelled_test(client_library.fetched matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/client_library/client_library_test.py
                      --slow)
add_executable(lock_cases client_library/lock_cases.cc)
target_link_libraries(lock_cases PRIVATE quorate_client_library gtest gtest_main)
target_compile_options(lock_cases PRIVATE ${QUORATE_TEST_OPTIONS})
quorate_protocol_test(process.lock_clients raft process/lock_clients_test.py)

# Tests the simulator's trace page, the status page and WebSockets in a real browser. Skipped if no browser is installed.
quorate_process_test(browser.trace_page browser/trace_page_test.py $<TARGET_FILE:quorate-sim>)
quorate_process_test(browser.overview browser/overview_test.py)
quorate_process_test(browser.console browser/console_test.py)
quorate_process_test(access.console access/console_test.py)
quorate_process_test(browser.websocket browser/websocket_test.py)
set_tests_properties(browser.trace_page browser.overview browser.console browser.websocket PROPERTIES SKIP_RETURN_CODE 77)

include(fuzz/mutations.cmake)
add_subdirectory(crash_lab)
foreach(suite cluster golden)
  quorate_labelled_test(arm64.${suite} matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/arm64/arm64_test.py ${suite})
endforeach()
add_subdirectory(conformance)
add_subdirectory(packaging)
add_subdirectory(zookeeper)
add_subdirectory(consul)
add_subdirectory(access)
add_subdirectory(spaces)
add_subdirectory(sites)
add_subdirectory(kubernetes)
add_subdirectory(lab)
# `make soak` runs the same suite for hours.
quorate_labelled_test(spaces.soak matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/soak/soak_test.py)
quorate_add_test(mutants.mutations ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/mutants/mutations_test.py)

add_subdirectory(compat)
quorate_protocol_test(compat.etcdctl raft compat/etcdctl_test.py)
# Compares Quorate's replacement for etcdctl with the real one.
quorate_process_test(compat.etcdctl_replacement compat/etcdctl_replacement_test.py)
quorate_labelled_test(compat.etcdctl_replacement_all matrix raft ${Python3_EXECUTABLE}
                      ${CMAKE_CURRENT_SOURCE_DIR}/compat/etcdctl_replacement_test.py --all --nodes 3)
quorate_protocol_test(compat.gateway raft compat/gateway_test.py)
if(TARGET grpc_api)
  quorate_protocol_test(compat.grpc zab compat/grpc_api_test.py --binary $<TARGET_FILE:grpc_api>)
endif()
quorate_protocol_test(compat.failover raft compat/failover_test.py)

# Tests `quorate` with etcdctl's commands, and the requests of Kubernetes. compat.kube uses Debian's Python, and is skipped if it lacks gRPC.
quorate_process_test(compat.cli compat/cli_test.py)
quorate_process_test(compat.http1 compat/http1_test.py)
set_property(TEST compat.http1 APPEND PROPERTY ENVIRONMENT "QUORATE_NET_TEST=$<TARGET_FILE:net_test>")
quorate_process_test(compat.certificates compat/certificates_test.py)
quorate_process_test(compat.import compat/import_test.py)
quorate_process_test(compat.snapshot compat/etcd_snapshot_test.py)
quorate_process_test(compat.etcd_directory compat/etcd_directory_test.py)
quorate_protocol_test(compat.etcd_switch raft compat/etcd_switch_test.py)
quorate_labelled_test(compat.etcd_switch_slow matrix raft ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/compat/etcd_switch_test.py --slow)
quorate_process_test(compat.etcd_version compat/etcd_version_test.py)
foreach(suite compat/etcd_history compat/etcd_preflight process/large_requests)
  string(REPLACE / . name ${suite})
  quorate_labelled_test(${name} process raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  quorate_labelled_test(${name}_slow matrix raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py --slow)
endforeach()
quorate_process_test(compat.start compat/etcd_start_test.py)
quorate_process_test(compat.installers compat/installers_test.py)
quorate_protocol_command(process.drain raft /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/process/drain_test.py)
quorate_protocol_command(compat.kube zab /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/compat/kube/kube_test.py)
# Tests the npm client etcd3. The test installs it, and is skipped if that fails.
quorate_protocol_test(compat.npm "" compat/npm/npm_test.py)
foreach(name compat.kube compat.kube.paxos compat.kube.zab compat.npm compat.npm.paxos compat.npm.zab)
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()

# Starts the longest suites first, so that none of them runs alone at the end.
set_tests_properties(compat.etcdctl process.membership process.tls process.kill process.kill.paxos process.damage_matrix process.degraded transactions
                     PROPERTIES COST 100)
