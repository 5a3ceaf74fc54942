#include "node/config/consul_settings.h"

#include <utility>

#include "frontend/consul/parse.h"
#include "frontend/consul/texts.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::consul {
namespace {

using frontend::consul::Options;
using zookeeper::Properties;

constexpr std::string_view kNodeMetaKeys = "node_meta.";

void TakeDuration(Properties& given, const char* key, std::uint64_t* ns) {
  const std::optional<std::string> text = given.Take(key);
  if (!text) return;
  const Result<std::uint64_t> read = ParseDuration(*text);
  if (!read.ok()) return given.Refuse(key, read.status().message());
  if (*read < kNsPerSecond) return given.Refuse(key, "at least 1s");
  *ns = *read;
}

void TakeSize(Properties& given, const char* key, std::uint64_t* bytes) {
  const std::optional<std::string> text = given.Take(key);
  if (!text) return;
  const Result<std::uint64_t> read = ParseBytes(*text);
  if (!read.ok()) return given.Refuse(key, read.status().message());
  if (*read == 0 || *read > frontend::consul::kBodyBytesMax) return given.Refuse(key, "from 1 byte to 16MiB");
  *bytes = *read;
}

void TakeAcls(Properties& given, frontend::consul::AclOptions* acl) {
  const bool enabled_is_set = given.all().contains("acl.enabled");
  given.TakeBool("acl.enabled", &acl->enabled);
  given.TakeBool("acl.enable_key_list_policy", &acl->key_list_policy);
  const std::string policy = given.Take("acl.default_policy").value_or("allow");
  acl->allow = policy == "allow";
  if (!acl->allow && policy != "deny")
    given.Refuse("acl.default_policy", "\"" + policy + "\" is neither allow nor deny");
  if (!acl->allow && !enabled_is_set) given.Refuse("acl.default_policy", "it denies nothing without acl.enabled=true");
  acl->master_token =
      given.Take("acl.tokens.master").value_or(given.Take("acl.tokens.initial_management").value_or(""));
  acl->default_token = given.Take("acl.tokens.default").value_or("");
}

void TakeOptions(Properties& given, Options* options) {
  options->datacenter = coord::consul::Lower(given.Take("datacenter").value_or(options->datacenter));
  if (!frontend::consul::IsPlainName(options->datacenter)) given.Refuse("datacenter", "letters, digits, - and _ only");
  TakeDuration(given, "session_ttl_min", &options->session_ttl_min_ns);
  TakeDuration(given, "check_deregister_interval_min", &options->deregister_after_min_ns);
  TakeSize(given, "kv_max_value_size", &options->value_bytes_max);
  TakeSize(given, "txn_max_req_len", &options->txn_bytes_max);
  given.TakeNumber("txn_max_ops", 1, 1 << 16, &options->txn_operations_max);
  TakeAcls(given, &options->acl);
  for (const auto& [key, value] : given.all()) {
    if (!key.starts_with(kNodeMetaKeys)) continue;
    options->node_meta.push_back({key.substr(kNodeMetaKeys.size()), *given.Take(key)});
    if (const std::string fault = frontend::consul::FaultOfMeta(options->node_meta); !fault.empty())
      given.Refuse(key, fault);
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
  Properties given;
  given.SetAll(flags.consul, "--consul");
  settings.advertise_address = given.Take("advertise_addr").value_or("");
  TakeOptions(given, &settings.api);
  for (const auto& [key, value] : given.all()) {
    if (!value.consumed) given.Refuse(key, "no such setting; docs/compat/consul.md lists them");
  }
  RETURN_IF_ERROR(given.status());
  return settings;
}

}  // namespace quorate::server::consul
