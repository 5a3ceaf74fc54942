#include "node/config/consul_settings.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/time_units.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::consul {
namespace {

using frontend::consul::Options;
using zookeeper::Properties;

constexpr std::string_view kNodeMetaKeys = "node_meta.";

void TakeDuration(Properties& properties, const char* key, std::uint64_t* ns) {
  const std::optional<std::string> text = properties.Take(key);
  if (!text) return;
  const Result<std::uint64_t> parsed = ParseDuration(*text);
  if (!parsed.ok()) return properties.Refuse(key, parsed.status().message());
  if (*parsed < kSecond) return properties.Refuse(key, "must be at least 1s");
  *ns = *parsed;
}

void TakeSize(Properties& properties, const char* key, std::uint64_t* bytes) {
  const std::optional<std::string> text = properties.Take(key);
  if (!text) return;
  const Result<std::uint64_t> parsed = ParseBytes(*text);
  if (!parsed.ok()) return properties.Refuse(key, parsed.status().message());
  if (*parsed == 0 || *parsed > frontend::consul::kBodyBytesMax)
    return properties.Refuse(key, "must be from 1 byte to 16MiB");
  *bytes = *parsed;
}

void TakeAcls(Properties& properties, frontend::consul::AclOptions* acl) {
  const bool enabled_is_set = properties.all().contains("acl.enabled");
  properties.TakeBool("acl.enabled", &acl->enabled);
  properties.TakeBool("acl.enable_key_list_policy", &acl->key_list_policy);
  properties.TakeBool("acl.public_dns", &acl->public_dns);
  const std::string policy = properties.Take("acl.default_policy").value_or("allow");
  acl->default_allow = policy == "allow";
  if (!acl->default_allow && policy != "deny")
    properties.Refuse("acl.default_policy", "\"" + policy + "\" is neither allow nor deny");
  if (!acl->default_allow && !enabled_is_set)
    properties.Refuse("acl.default_policy", "has no effect without acl.enabled=true");
  acl->master_token =
      properties.Take("acl.tokens.master").value_or(properties.Take("acl.tokens.initial_management").value_or(""));
  acl->default_token = properties.Take("acl.tokens.default").value_or("");
}

void TakeOptions(Properties& properties, Options* options) {
  options->datacenter = coord::consul::Lower(properties.Take("datacenter").value_or(options->datacenter));
  if (!frontend::consul::IsPlainName(options->datacenter))
    properties.Refuse("datacenter", "letters, digits, - and _ only");
  options->version = properties.Take("version").value_or(options->version);
  if (!IsConsulVersion(options->version)) properties.Refuse("version", "write it like 1.21.4");
  TakeDuration(properties, "session_ttl_min", &options->session_ttl_min_ns);
  TakeDuration(properties, "check_deregister_interval_min", &options->deregister_after_min_ns);
  TakeDuration(properties, "member_timeout", &options->member_timeout_ns);
  TakeDuration(properties, "stopped_member_timeout", &options->stopped_member_timeout_ns);
  TakeDuration(properties, "reconnect_timeout", &options->reconnect_timeout_ns);
  properties.TakeBool("end_sessions_of_dead_members", &options->end_sessions_of_dead_members);
  TakeSize(properties, "kv_max_value_size", &options->value_bytes_max);
  TakeSize(properties, "txn_max_req_len", &options->txn_bytes_max);
  properties.TakeNumber("txn_max_ops", 1, 1 << 16, &options->txn_operations_max);
  TakeAcls(properties, &options->acl);
  for (const auto& [key, value] : properties.all()) {
    if (!key.starts_with(kNodeMetaKeys)) continue;
    options->node_meta.push_back({key.substr(kNodeMetaKeys.size()), *properties.Take(key)});
    if (const std::string error = frontend::consul::ValidateMeta(options->node_meta); !error.empty())
      properties.Refuse(key, error);
  }
}

}  // namespace

Result<Settings> ReadSettings(const ServeFlags& flags, std::vector<ClientAddress> listen) {
  Settings settings;
  settings.listen = std::move(listen);
  for (const std::string_view text : SplitList(flags.listen_dns)) {
    const Result<HostPort> address = ParseAddress(text);
    if (!address.ok()) return Status::InvalidArgument("--listen-dns: " + address.status().message());
    settings.listen_dns.push_back(*address);
  }
  const Result<frontend::dns::Settings> dns = frontend::dns::ParseSettings(flags.dns);
  if (!dns.ok()) return Status::InvalidArgument("--dns: " + dns.status().message());
  settings.dns = *dns;
  const Result<std::vector<net::IpNetwork>> networks = net::ParseNetworks(flags.check_networks);
  if (!networks.ok()) return Status::InvalidArgument("--check-networks: " + networks.status().message());
  settings.check_networks = *networks;
  Properties properties;
  properties.SetAll(flags.consul, "--consul");
  settings.advertise_address = properties.Take("advertise_addr").value_or("");
  TakeOptions(properties, &settings.api);
  for (const auto& [key, value] : properties.all()) {
    if (!value.consumed) properties.Refuse(key, "no such setting; docs/reference/consul.md lists them");
  }
  RETURN_IF_ERROR(properties.status());
  return settings;
}

bool IsConsulVersion(std::string_view text) {
  constexpr std::size_t kVersionBytesMax = 64;
  const bool is_plain = std::ranges::all_of(
      text, [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '+'; });
  return is_plain && text.size() <= kVersionBytesMax && std::ranges::count(text, '.') >= 2 &&
         std::isdigit(text[0]) != 0;
}

}  // namespace quorate::server::consul
