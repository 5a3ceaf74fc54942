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

// The first match counts.
constexpr IgnoredSettings kIgnoredSettings[] = {
    {"acl.down_policy", "without servers, an agent uses the rights that it last saw for a token"},
    {"acl.token_ttl, acl.policy_ttl, acl.role_ttl",
     "a change applies at once, or within 30 seconds to local health reads"},
    {"acl.tokens.agent_recovery, acl.tokens.managed", "this token grants nothing"},
    {"acl.enable_token_replication, acl.tokens.replication, enable_acl_replication, primary_gateways, retry_join_wan,"
     "start_join_wan, retry_max_wan, translate_wan_addrs, peering.",
     "this datacenter is independent of all others"},
    {"advertise_reconnect_timeout", "the servers' reconnect_timeout applies to all nodes"},
    {"auto_config.authorization., auto_encrypt.", "the servers hand out no tokens, keys or certificates"},
    {"auto_reload_config", "run `consul reload` after a change"},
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
    {"dns_config.a_record_limit, dns_config.udp_answer, dns_config.enable_truncate",
     "the size of a DNS response does not depend on it"},
    {"dns_config.allow_stale, dns_config.max_stale, dns_config.use_cache, dns_config.cache",
     "a server answers each DNS query from its own replica, even without a leader"},
    {"dns_config.recursor", "recursors are tried in order, with a fixed timeout"},
    {"dns_config.", "DNS responses do not depend on it"},
    {"enable_agent_tls_for_checks", "checks show no certificate, and trust only the system's CAs"},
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

void WarnOfIgnoredSettings(const MergedSettings& settings, std::vector<std::string>* warnings) {
  std::string others;
  for (const auto& unread : settings.UnreadNames()) {
    const IgnoredSettings* row = std::ranges::find_if(
        kIgnoredSettings, [&](const IgnoredSettings& one) { return PathStartsWithAny(unread.first, one.prefixes); });
    if (row == std::end(kIgnoredSettings)) {
      others.append(others.empty() ? "" : ", ").append(unread.second);
    } else {
      warnings->push_back((unread.second + " has no effect: ").append(row->consequence));
    }
  }
  if (!others.empty()) warnings->push_back("these settings have no effect: " + others);
}

}  // namespace quorate::cli::consul
