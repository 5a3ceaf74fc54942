#include "agent/config/ignored_settings.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "agent/config/schema.h"

namespace quorate::cli::consul {
namespace {

struct IgnoredSettings {
  std::string_view prefixes, consequence;
};

// The ignored settings that health, safety or access may depend on. The first list matters unless the value is false,
// zero or empty, and the second only if it is.
constexpr std::string_view kImportantIfOn =
    "acl.enable_token_replication, acl.tokens.managed, auto_config.authorization.enabled, autopilot.min_quorum,"
    "autopilot.redundancy, config_entries, default_intention_policy, discovery_max_stale,"
    "dns_config.cache_max_age, dns_config.max_stale, limits.http_max_conns_per_client,"
    "enable_acl_replication, enable_syslog, limits.request_limits.read_rate, limits.request_limits.write_rate,"
    "limits.rpc_rate, peering.enabled, primary_gateways, read_replica, retry_join_wan, snapshot_agent, start_join_wan,"
    "telemetry.circonus_api, telemetry.circonus_submission_url, telemetry.dogstatsd_addr, telemetry.statsd_address,"
    "telemetry.statsite_address";
constexpr std::string_view kImportantIfOff = "dns_config.allow_stale, encrypt_verify";

// The first match counts.
constexpr IgnoredSettings kIgnoredSettings[] = {
    {"acl.token_ttl, acl.policy_ttl, acl.role_ttl",
     "a change applies at once, or within 30 seconds to local health reads"},
    {"acl.tokens.managed", "this token grants nothing"},
    {"acl.enable_token_replication, acl.tokens.replication, enable_acl_replication, primary_gateways, retry_join_wan,"
     "start_join_wan, retry_max_wan, translate_wan_addrs, peering.",
     "this datacenter is independent of all others"},
    {"advertise_reconnect_timeout", "the servers' reconnect_timeout applies to all nodes"},
    {"auto_config.authorization., auto_encrypt.", "the servers hand out no tokens, keys or certificates"},
    {"autopilot.min_quorum", "dead servers are removed as long as bootstrap_expect servers, and three, remain"},
    {"autopilot.disable, autopilot.redundancy, autopilot.upgrade, read_replica", "every server becomes a voter"},
    {"autopilot.last, autopilot.max, autopilot.server, gossip_lan.", "the thresholds for a node's health are fixed"},
    {"check_output_max_size, discard_check_output", "the catalog keeps up to 4 KiB of a check's output"},
    {"check_update_interval, check_reap_interval, check_deregister", "this interval cannot be changed"},
    {"connect., config_entries, default_intention_policy, enable_central, ports.grpc, addresses.grpc, tls.grpc.",
     "there is no service mesh"},
    {"default_query_time, max_query_time", "a blocking query waits 5 minutes by default, and 10 at most"},
    {"disable_host_node_id", "the node's id is never derived from the hardware"},
    {"disable_http_unprintable, disable_kv_key_validation", "the validation of paths and keys cannot be changed"},
    {"disable_remote_exec", "this agent never runs the commands of `consul exec`"},
    {"discovery_max_stale", "a read needs a leader unless it has ?stale"},
    {"dns_config.udp_answer, dns_config.enable_truncate",
     "a datagram holds as many answers as fit, and says if some are missing; a_record_limit limits addresses"},
    {"dns_config.cache", "the cache is used only while no server answers, whatever its age"},
    {"dns_config.allow_stale, dns_config.max_stale",
     "a server answers each DNS query from its own replica, even without a leader"},
    {"dns_config.", "DNS responses do not depend on it"},
    {"enable_debug", "there is no /debug/pprof"},
    {"enable_syslog, syslog_facility", "the log goes only to standard output and log_file"},
    {"encrypt_verify", "agents with and without the encrypt key never connect to each other"},
    {"limits.kv_max, limits.txn_max", "the servers' limit applies"},
    {"http_config.use_cache", "?cached cannot be turned off"},
    {"limits., http_config., cache., performance.rpc_hold, performance.leave, server_rejoin",
     "this limit is not applied"},
    {"log_rotate_duration", "the log is rotated only by log_rotate_bytes"},
    {"rejoin_after_leave, retry_max, retry_interval",
     "an agent always tries to join, at its own pace and without limit"},
    {"serf_lan_allowed_cidrs", "no agent at all can join through this client"},
    {"server_name", "only verify_server_hostname checks the name in a certificate"},
    {"snapshot_agent", "no snapshots are taken: schedule `consul snapshot save`"},
    {"telemetry.", "metrics are neither pushed, renamed nor filtered: read them from /v1/agent/metrics"},
    {"ui_config.", "Consul's web interface is not served"},
};

}  // namespace

void WarnOfIgnoredSettings(const MergedSettings& settings, ConsulConfig* config) {
  std::vector<std::string>* const warnings = &config->warnings;
  std::string others;
  for (const auto& unread : settings.UnreadNames()) {
    const IgnoredSettings* row = std::ranges::find_if(
        kIgnoredSettings, [&](const IgnoredSettings& one) { return PathStartsWithAny(unread.first, one.prefixes); });
    if (row == std::end(kIgnoredSettings)) {
      others.append(others.empty() ? "" : ", ").append(unread.second);
      continue;
    }

    warnings->push_back((unread.second + " has no effect: ").append(row->consequence));
    if (PathStartsWithAny(unread.first, settings.IsOff(unread.first) ? kImportantIfOff : kImportantIfOn))
      server::AddUnlessAccepted({unread.second, std::string(row->consequence)}, &config->agent.ignored_settings);
  }
  if (!others.empty()) warnings->push_back("these settings have no effect: " + others);
}

}  // namespace quorate::cli::consul
