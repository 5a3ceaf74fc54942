#include "node/config/space_flags.h"

#include <algorithm>

#include "base/quantities.h"

namespace quorate::server {
namespace {

std::string NormalizeHost(std::string_view host) {
  std::string normalized(host.substr(0, host.find_last_not_of('.') + 1));
  for (char& c : normalized) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return normalized;
}

}  // namespace

std::pair<std::string_view, std::string_view> SplitAddressAndSpace(std::string_view item) {
  const std::size_t equals = item.rfind('=');
  if (equals == std::string_view::npos || equals + 1 == item.size()) return {item, {}};
  const std::string_view space = Trim(item.substr(equals + 1));
  const bool part_of_path =
      item.starts_with(env::kSocketFileScheme) && space.find_first_of("./") != std::string_view::npos;
  if (part_of_path) return {item, {}};
  return {Trim(item.substr(0, equals)), space};
}

std::string DropSpaceAddresses(std::string_view list) {
  std::string rest;
  for (const std::string_view item : SplitList(list)) {
    if (SplitAddressAndSpace(item).second.empty()) rest.append(rest.empty() ? "" : ",").append(item);
  }
  return rest;
}

Status SetSpaceDomains(const ServeFlags& flags, ServeConfig* config) {
  const auto invalid = [](const std::string& reason) { return Status::InvalidArgument("--space-domain: " + reason); };
  for (std::string_view item : SplitList(flags.space_domain)) {
    if (item.starts_with("*.") || item.starts_with('.')) item.remove_prefix(item.find('.') + 1);
    std::string domain = NormalizeHost(item);
    if (domain.empty() || domain.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
      return invalid(std::string("\"").append(item).append("\" is not a domain such as n1.example.com"));
    }
    if (!config->etcd_tls.enabled())
      return invalid("clients send a server name only over TLS: set --cert-file and --key-file");
    config->space_domains.push_back(std::move(domain));
  }
  for (const std::string& url : config->advertise_etcd) {
    const Result<HostPort> advertised = ParseAddress(url);
    if (advertised.ok() && SpaceOfHost(advertised->host, config->space_domains)) {
      return invalid("this member's own name " + advertised->host +
                     " would select a space: use that name as the domain");
    }
  }
  return Status::Ok();
}

std::optional<std::string> SpaceOfHost(std::string_view host, const std::vector<std::string>& domains) {
  if (domains.empty()) return std::nullopt;
  const std::string name = NormalizeHost(host);
  bool is_subdomain = false;
  for (const std::string& domain : domains) {
    if (name == domain) return std::nullopt;
    is_subdomain = is_subdomain || (name.ends_with(domain) && name[name.size() - domain.size() - 1] == '.');
  }
  return is_subdomain ? std::optional(name.substr(0, name.find('.'))) : std::nullopt;
}

}  // namespace quorate::server
