# Builds one program per x_fuzz.cc in the `fuzz` preset (clang, libFuzzer, AddressSanitizer, UndefinedBehaviorSanitizer).
# The files below form the library of decoders. Each program links only the functions that it uses.
# Protobuf's code is not instrumented.
set(decoders
    base/bug.cc base/bytes.cc base/check.cc base/codec.cc base/crc32c.cc base/limits/log_topics.cc base/limits/refusals.cc base/log.cc base/log_sinks.cc base/probe.cc base/quantities.cc
    base/limits/sliced_task.cc base/result.cc net/byte_queue.cc
    consensus/change.cc consensus/entry.cc consensus/meta_codec.cc
    consensus/paxos/messages.cc consensus/raft/messages.cc consensus/zab/messages.cc
    coord/command.cc coord/consul/records.cc coord/consul/restore.cc coord/kv/codec.cc coord/auth/records.cc coord/cluster/feature_level.cc coord/session/record.cc coord/tables.cc coord/time/cluster_time.cc
    env/start_history.cc env/incarnation_tracker.cc env/posix/peer_frame.cc env/peer_handshake.cc env/posix/pem_file.cc
    frontend/etcd/kv/convert.cc frontend/etcd/common/errors.cc frontend/etcd/gateway.cc frontend/etcd/http/gateway_call.cc frontend/etcd/auth/jwt.cc
    base/base64.cc base/json_string.cc base/sha256.cc base/utf8.cc frontend/json/reader.cc frontend/json/scanner.cc frontend/json/writer.cc
    net/http/grpc.cc net/server/h1_exchange.cc net/server/h1_parser.cc net/server/h1_server_session.cc net/http/header_fields.cc net/server/h2_exchange.cc net/server/h2_server_session.cc net/http/h2_transport.cc
    net/reactor.cc net/readiness.cc net/send_batch.cc net/server/request_accounting.cc net/server/request_pacer.cc net/server/server_call.cc net/socket_batch.cc net/timer_wheel.cc net/http/websocket.cc
    net/server/websocket_exchange.cc net/client/h1_response_parser.cc net/ip_address.cc base/ip/ip_bytes.cc base/spelling/closest_match.cc base/text.cc
    replica/peer_message.cc replica/snapshot_file.cc replica/snapshot_message.cc
    lifecycle/join_messages.cc backup/etcd/buckets.cc backup/etcd/etcd_log.cc backup/etcd/etcd_log_file_reader.cc backup/etcd/pages.cc
    backup/etcd/plan.cc backup/etcd/reader.cc backup/etcd/etcd_requests.cc backup/etcd/state.cc store/record.cc store/state_hash.cc store/write_buffer.cc
    wal/format.cc wal/segment_scan.cc)
list(TRANSFORM decoders PREPEND ${CMAKE_SOURCE_DIR}/src/)

add_library(fuzz_decoders STATIC ${decoders} main.cc)
set_target_properties(fuzz_decoders PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 11)  # Cuts the build time to a third.
# The file-local names of these files would clash with others in a unity build.
set(apart base/probe.cc base/quantities.cc env/start_history.cc env/incarnation_tracker.cc env/posix/pem_file.cc coord/auth/records.cc coord/cluster/feature_level.cc coord/session/record.cc coord/tables.cc coord/time/cluster_time.cc replica/snapshot_message.cc backup/etcd/buckets.cc backup/etcd/etcd_log.cc backup/etcd/etcd_log_file_reader.cc backup/etcd/etcd_requests.cc backup/etcd/state.cc
          base/limits/sliced_task.cc base/result.cc net/byte_queue.cc store/record.cc store/write_buffer.cc)
list(TRANSFORM apart PREPEND ${CMAKE_SOURCE_DIR}/src/)
set_source_files_properties(${apart} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The disabled UBSan checks cost more than all others together, and AddressSanitizer catches most of the same errors.
target_compile_options(fuzz_decoders PUBLIC -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined
                       -fno-sanitize=alignment,null,object-size,vptr
                       -ffunction-sections -fdata-sections)
target_compile_definitions(fuzz_decoders PRIVATE SPDLOG_HEADER_ONLY SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)
target_include_directories(fuzz_decoders PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(fuzz_decoders PUBLIC quorate_options quorate_proto quorate_boost quorate_openssl lib::nghttp2
                                           lib::uring)
# Without start-stop-gc, the coverage tables keep unused functions, and so need everything that those call.
target_link_options(fuzz_decoders PUBLIC -fsanitize=fuzzer,address,undefined -Wl,--gc-sections,-z,start-stop-gc)

# Some targets run a whole member or frontend, and need the remaining files of these folders. Each unit groups files that use the same headers.
set(rest_units "")
function(fuzz_rest_of name)
  set(found "")
  foreach(folder ${ARGN})
    file(GLOB files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/${folder}/*.cc)
    list(APPEND found ${files})
  endforeach()
  list(FILTER found EXCLUDE REGEX "_test\\.cc$")
  list(REMOVE_ITEM found ${decoders})
  quorate_units(units "${found}" rest/${name})
  set(rest_units ${rest_units} ${units} PARENT_SCOPE)
endfunction()
fuzz_rest_of(consensus consensus consensus/factory consensus/raft consensus/paxos consensus/zab)
fuzz_rest_of(replica wal replica)
fuzz_rest_of(coord coord coord/* store store/engine_memory)
fuzz_rest_of(frontend frontend/etcd frontend/etcd/* txn/*)
fuzz_rest_of(requests requests)
fuzz_rest_of(dns frontend/dns)
fuzz_rest_of(host host host/*)
fuzz_rest_of(zookeeper frontend/zookeeper)
fuzz_rest_of(consul frontend/consul frontend/consul/query frontend/consul/routes)
fuzz_rest_of(login frontend/consul/login)
fuzz_rest_of(migration frontend/consul/migration)
add_library(fuzz_rest STATIC ${rest_units} ${CMAKE_SOURCE_DIR}/src/env/memory_disk.cc ${CMAKE_SOURCE_DIR}/src/env/pacer.cc
            ${CMAKE_SOURCE_DIR}/src/env/send_window.cc ${CMAKE_SOURCE_DIR}/src/env/posix/posix_clock.cc version.cc)
target_link_libraries(fuzz_rest PUBLIC fuzz_decoders absl::btree absl::flat_hash_set absl::hash absl::inlined_vector lib::crypt fmt re2 z)

# For the targets that reach into the spaces, the node and the commands.
set(rest_units "")
fuzz_rest_of(spaces worker spaces spaces/*)
set(parsers
    backup/zookeeper/formats.cc backup/zookeeper/image.cc client/library/lock_wire.cc client/library/wire.cc
    env/posix/certificate_chain.cc env/posix/certificate_names.cc env/posix/host_port.cc env/posix/key_store.cc
    node/directory/data_directory.cc node/directory/sealed_file.cc backup/restore/space_file.cc
    monitor/health/cluster_checks.cc monitor/health/diagnosis.cc monitor/health/finding.cc monitor/health/member_checks.cc
    monitor/health/access.cc monitor/health/integrity_checks.cc monitor/health/quorum_checks.cc monitor/health/health_report.cc
    monitor/health/quota_advice.cc monitor/health/round_trip_checks.cc
    frontend/sasl/digest_md5.cc node/config/zookeeper/jaas.cc server/zookeeper/x509_subject.cc node/config/zookeeper/properties.cc
    node/config/zookeeper/ensemble_settings.cc node/config/zookeeper/java_properties.cc node/config/zookeeper/server_lines.cc
    node/config/zoo_cfg.cc node/config/zookeeper/jvm_flags.cc node/config/zookeeper/server_list.cc lifecycle/lineage.cc
    node/membership/server_report.cc server/switching/log_election.cc monitor/health/switch_checks.cc node/process/lock_out.cc
    node/config/zookeeper/old_data.cc lifecycle/loss_report.cc lifecycle/member.cc
    frontend/sasl/principal_rules.cc node/credentials/key_file.cc net/http/browser_policy.cc agent/dns/external_alias.cc
    cli/admin/setup/join_token.cc cli/etcd_commands/flags.cc cli/etcd_commands/key_requests.cc cli/etcd_commands/txn_text.cc
    toolkit/fields.cc toolkit/go_text.cc toolkit/json.cc toolkit/output.cc
    toolkit/consul/config_tree.cc toolkit/consul/definitions.cc toolkit/consul/hcl_parser.cc)
list(TRANSFORM parsers PREPEND ${CMAKE_SOURCE_DIR}/src/)
file(GENERATE OUTPUT boost_json.cc CONTENT "#include <boost/json/src.hpp>\n")  # The server has this in monitor/status/, which is not linked here.
add_library(fuzz_server STATIC ${rest_units} ${parsers} ${CMAKE_CURRENT_BINARY_DIR}/boost_json.cc)
target_include_directories(fuzz_server PUBLIC ${CMAKE_SOURCE_DIR}/include)
target_link_libraries(fuzz_server PUBLIC fuzz_rest absl::strings snappy)

file(GLOB targets CONFIGURE_DEPENDS *_fuzz.cc)
foreach(target ${targets})
  get_filename_component(name ${target} NAME_WE)
  add_executable(${name} ${target})
  # The linker takes only the functions that a target uses.
  target_link_libraries(${name} PRIVATE $<LINK_GROUP:RESCAN,fuzz_server,fuzz_rest,fuzz_decoders>)
endforeach()
