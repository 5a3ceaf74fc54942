#include "agent/config/schema.h"

#include <algorithm>

#include "base/quantities.h"

namespace quorate::cli::consul {
namespace {

struct SettingGroup {
  std::string_view blocks;  // The blocks that have these keys. "." is the top level.
  SettingType type;
  std::string_view keys;
};

constexpr std::string_view kTlsBlocks = "tls.defaults, tls.internal_rpc, tls.https, tls.grpc";

constexpr SettingGroup kSettingGroups[] = {
    {".", SettingType::kBool,
     "acl_enforce_version_8, auto_reload_config, bootstrap, disable_anonymous_signature, disable_coordinates,"
     "disable_host_node_id, disable_http_unprintable_char_filter, disable_keyring_file, disable_kv_key_validation,"
     "disable_remote_exec, disable_update_check, discard_check_output, enable_acl_replication,"
     "enable_agent_tls_for_checks, enable_central_service_config, enable_debug, enable_local_script_checks,"
     "enable_script_checks, enable_syslog, enable_xds_load_balancing, encrypt_verify_incoming, encrypt_verify_outgoing,"
     "leave_on_terminate, log_json, raft_prevote_disabled, read_replica, rejoin_after_leave, server,"
     "skip_leave_on_interrupt, tls_prefer_server_cipher_suites, translate_wan_addrs, use_streaming_backend"},
    {".", SettingType::kInteger,
     "bootstrap_expect, check_output_max_size, log_rotate_bytes, log_rotate_max_files, protocol, raft_protocol,"
     "raft_snapshot_threshold, raft_trailing_logs, retry_max, retry_max_wan, segment_limit, segment_name_limit"},
    {".", SettingType::kString,
     "advertise_addr, advertise_addr_ipv4, advertise_addr_ipv6, advertise_addr_wan, advertise_addr_wan_ipv4,"
     "advertise_addr_wan_ipv6, alt_domain, bind_addr, client_addr, data_dir, datacenter, default_intention_policy,"
     "domain, encrypt, license_path, log_file, log_level, node_id, node_name, partition, pid_file, primary_datacenter,"
     "revision, segment, serf_lan, serf_wan, server_name, syslog_facility, version, version_metadata,"
     "version_prerelease"},
    {".", SettingType::kDuration,
     "acl_disabled_ttl, advertise_reconnect_timeout, ae_interval, check_deregister_interval_min, check_reap_interval,"
     "check_update_interval, default_query_time, discovery_max_stale, log_rotate_duration, max_query_time,"
     "primary_gateways_interval, raft_snapshot_interval, reconnect_timeout, reconnect_timeout_wan, retry_interval,"
     "retry_interval_wan, server_rejoin_age_max, session_ttl_min, sync_coordinate_interval_min"},
    {".", SettingType::kFloat, "sync_coordinate_rate_target"},
    {".", SettingType::kList,
     "experiments, primary_gateways, recursors, retry_join, retry_join_wan, serf_lan_allowed_cidrs,"
     "serf_wan_allowed_cidrs, start_join, start_join_wan"},
    {".", SettingType::kMap, "node_meta, tagged_addresses"},
    {".", SettingType::kOpaque,
     "cloud, config_entries, consul, raft_boltdb, raft_logstore, reporting, segments, snapshot_agent, watches"},
    {"acl", SettingType::kBool,
     "enable_key_list_policy, enable_token_persistence, enable_token_replication, enabled, msp_disable_bootstrap"},
    {"acl", SettingType::kString, "default_policy, down_policy"},
    {"acl", SettingType::kDuration, "disabled_ttl, policy_ttl, role_ttl, token_ttl"},
    {"acl.tokens", SettingType::kString,
     "agent, agent_recovery, config_file_service_registration, default, dns, initial_management, replication"},
    {"acl.tokens", SettingType::kOpaque, "managed_service_provider"},
    {"addresses", SettingType::kString, "dns, grpc, grpc_tls, http, https"},
    {"audit", SettingType::kBool, "enabled, rpc_enabled"},
    {"audit", SettingType::kOpaque, "sink"},
    {"auto_config, auto_config.authorization, peering", SettingType::kBool, "enabled"},
    {"auto_config", SettingType::kString, "intro_token, intro_token_file"},
    {"auto_config", SettingType::kList, "dns_sans, ip_sans, server_addresses"},
    {"auto_config.authorization", SettingType::kOpaque, "static"},
    {"auto_encrypt", SettingType::kBool, "allow_tls, tls"},
    {"auto_encrypt", SettingType::kList, "dns_san, ip_san"},
    {"autopilot", SettingType::kBool, "cleanup_dead_servers, disable_upgrade_migration"},
    {"autopilot", SettingType::kInteger, "max_trailing_logs, min_quorum"},
    {"autopilot", SettingType::kString, "redundancy_zone_tag, upgrade_version_tag"},
    {"autopilot", SettingType::kDuration, "last_contact_threshold, server_stabilization_time"},
    {"cache", SettingType::kFloat, "entry_fetch_max_burst, entry_fetch_rate"},
    {"connect", SettingType::kBool, "enable_mesh_gateway_wan_federation, enable_serverless_plugin, enabled"},
    {"connect", SettingType::kString, "ca_provider"},
    {"connect", SettingType::kOpaque, "ca_config"},
    {"dns_config", SettingType::kBool,
     "allow_stale, disable_compression, enable_additional_node_meta_txt, enable_truncate, only_passing,"
     "prefer_namespace, use_cache"},
    {"dns_config", SettingType::kInteger, "a_record_limit, udp_answer_limit"},
    {"dns_config", SettingType::kString, "recursor_strategy"},
    {"dns_config", SettingType::kDuration, "cache_max_age, max_stale, node_ttl, recursor_timeout"},
    {"dns_config", SettingType::kMap, "service_ttl"},
    {"dns_config.soa", SettingType::kInteger, "expire, min_ttl, refresh, retry"},
    {"gossip_lan, gossip_wan", SettingType::kInteger, "gossip_nodes, retransmit_mult, suspicion_mult"},
    {"gossip_lan, gossip_wan", SettingType::kDuration, "gossip_interval, probe_interval, probe_timeout"},
    {"http_config", SettingType::kBool, "use_cache"},
    {"http_config", SettingType::kInteger, "max_header_bytes"},
    {"http_config", SettingType::kDuration, "idle_timeout, read_header_timeout, read_timeout, write_timeout"},
    {"http_config", SettingType::kList, "allow_write_http_from, block_endpoints"},
    {"http_config", SettingType::kMap, "response_headers"},
    {"limits", SettingType::kInteger,
     "grpc_max_conns_per_client, http_max_conns_per_client, kv_max_value_size, rpc_max_burst, rpc_max_conns_per_client,"
     "txn_max_req_len"},
    {"limits", SettingType::kFloat, "rpc_rate"},
    {"limits", SettingType::kDuration, "https_handshake_timeout, rpc_client_timeout, rpc_handshake_timeout"},
    {"limits.request_limits", SettingType::kString, "mode"},
    {"limits.request_limits", SettingType::kFloat, "read_rate, write_rate"},
    {"locality", SettingType::kString, "region, zone"},
    {"performance", SettingType::kBool, "enable_xds_load_balancing"},
    {"performance", SettingType::kInteger, "raft_multiplier"},
    {"performance", SettingType::kDuration,
     "grpc_keepalive_interval, grpc_keepalive_timeout, leave_drain_time, rpc_hold_timeout"},
    {"ports", SettingType::kInteger,
     "dns, expose_max_port, expose_min_port, grpc, grpc_tls, http, https, proxy_max_port, proxy_min_port, serf_lan,"
     "serf_wan, server, sidecar_max_port, sidecar_min_port"},
    {"rpc", SettingType::kBool, "enable_streaming"},
    {"telemetry", SettingType::kBool,
     "disable_compat_1.9, disable_hostname, disable_per_tenancy_usage_metrics, enable_host_metrics, filter_default,"
     "retry_failed_connection"},
    {"telemetry", SettingType::kString,
     "circonus_api_app, circonus_api_token, circonus_api_url, circonus_broker_id, circonus_broker_select_tag,"
     "circonus_check_display_name, circonus_check_force_metric_activation, circonus_check_id,"
     "circonus_check_instance_id, circonus_check_search_tag, circonus_check_tags, circonus_submission_interval,"
     "circonus_submission_url, dogstatsd_addr, metrics_prefix, statsd_address, statsite_address"},
    {"telemetry", SettingType::kDuration, "prometheus_retention_time"},
    {"telemetry", SettingType::kList, "dogstatsd_tags, prefix_filter"},
    {"telemetry", SettingType::kOpaque, "certificate"},
    {kTlsBlocks, SettingType::kBool, "use_auto_cert, verify_incoming, verify_outgoing, verify_server_hostname"},
    {kTlsBlocks, SettingType::kString, "ca_file, ca_path, cert_file, key_file, tls_cipher_suites, tls_min_version"},
    {"ui_config", SettingType::kBool, "enabled, hcp_enabled"},
    {"ui_config", SettingType::kString, "content_path, dir, metrics_provider, metrics_provider_options_json"},
    {"ui_config", SettingType::kOpaque, "dashboard_url_templates, metrics_provider_files, metrics_proxy"},
    {"unix_sockets", SettingType::kString, "group, mode, user"},
    {"xds", SettingType::kFloat, "update_max_per_second"},
};

// If one source has two names for a setting, the current name wins, and otherwise the earlier row.
constexpr RenamedSetting kRenamedSettings[] = {
    {"acl.tokens.agent_master", "acl.tokens.agent_recovery"},
    {"acl.tokens.master", "acl.tokens.initial_management"},
    {"acl_agent_master_token", "acl.tokens.agent_recovery"},
    {"acl_agent_token", "acl.tokens.agent"},
    {"acl_datacenter", "primary_datacenter"},
    {"acl_default_policy", "acl.default_policy"},
    {"acl_down_policy", "acl.down_policy"},
    {"acl_enable_key_list_policy", "acl.enable_key_list_policy"},
    {"acl_master_token", "acl.tokens.initial_management"},
    {"acl_replication_token", "acl.tokens.replication"},
    {"acl_token", "acl.tokens.default"},
    {"acl_ttl", "acl.token_ttl"},
    {"ca_file", "tls.defaults.ca_file"},
    {"ca_path", "tls.defaults.ca_path"},
    {"cert_file", "tls.defaults.cert_file"},
    {"key_file", "tls.defaults.key_file"},
    {"non_voting_server", "read_replica"},
    {"tls_cipher_suites", "tls.defaults.tls_cipher_suites"},
    {"tls_min_version", "tls.defaults.tls_min_version"},
    {"ui", "ui_config.enabled"},
    {"ui_content_path", "ui_config.content_path"},
    {"ui_dir", "ui_config.dir"},
    {"verify_incoming", "tls.defaults.verify_incoming"},
    {"verify_incoming_https", "tls.https.verify_incoming"},
    {"verify_incoming_rpc", "tls.internal_rpc.verify_incoming"},
    {"verify_outgoing", "tls.defaults.verify_outgoing"},
    {"verify_server_hostname", "tls.internal_rpc.verify_server_hostname"},
};

SettingTypes BuildSettingTypes() {
  SettingTypes types{{"tls", SettingType::kBlock}};
  for (const SettingGroup& group : kSettingGroups) {
    for (const std::string_view block : SplitList(group.blocks)) {
      const std::string prefix = block == "." ? "" : std::string(block) + ".";
      if (!prefix.empty()) types.emplace(block, SettingType::kBlock);
      for (const std::string_view key : SplitList(group.keys)) types.emplace(prefix + std::string(key), group.type);
    }
  }
  for (const RenamedSetting& name : kRenamedSettings) types.emplace(name.former, types.at(std::string(name.current)));
  return types;
}

}  // namespace

const SettingTypes& ConsulSettingTypes() {
  static const SettingTypes types = BuildSettingTypes();
  return types;
}

std::span<const RenamedSetting> RenamedConsulSettings() {
  return kRenamedSettings;
}

bool PathStartsWithAny(std::string_view path, std::string_view comma_separated_prefixes) {
  return std::ranges::any_of(SplitList(comma_separated_prefixes),
                             [path](auto prefix) { return path.starts_with(prefix); });
}

}  // namespace quorate::cli::consul
