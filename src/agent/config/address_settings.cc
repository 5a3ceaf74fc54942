#include "agent/config/address_settings.h"

#include <algorithm>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/str_join.h"
#include "agent/config/address_template.h"
#include "base/quantities.h"
#include "frontend/consul/parse.h"

namespace quorate::cli::consul {
namespace {

std::optional<net::IpAddress> ParseIpInOptionalBrackets(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  return net::IpAddress::Parse(text);
}

class AddressReader {
 public:
  AddressReader(MergedSettings& settings, const InterfaceAddresses& interfaces, ConsulConfig* config)
      : settings_(settings), interfaces_(interfaces), config_(*config) {}

  void Run() {
    config_.lan_port = RequiredPort("ports.serf_lan", config_.lan_port);
    config_.server_port = RequiredPort("ports.server", config_.server_port);
    if (config_.lan_port == config_.server_port) settings_.Fail("ports.server", "must differ from ports.serf_lan");
    ReadNodeAddresses();
    config_.agent.listen = ListenList("http", 8500);
    config_.agent.listen_https = ListenList("https", -1);
    config_.agent.listen_dns = ListenList("dns", 8600);
    for (const char* path : {"start_join", "retry_join"}) {
      for (const std::string& entry : settings_.List(path)) ReadJoinEntry(path, entry);
    }
    for (const std::string& entry : settings_.List("recursors")) {
      for (const std::string& word : Expand("recursors", entry)) {
        if (frontend::consul::IsWildcardAddress(word)) settings_.Fail("recursors", "cannot be 0.0.0.0, :: or [::]");
        if (std::ranges::count(config_.agent.recursors, word) == 0) config_.agent.recursors.push_back(word);
      }
    }
  }

 private:
  // Expands the templates in `text`, and splits the result at whitespace.
  std::vector<std::string> Expand(std::string_view path, const std::string& text) {
    const Result<std::string> expanded = ExpandAddressTemplate(text, interfaces_);
    if (!expanded.ok()) settings_.Fail(path, "has a template that cannot be evaluated: " + expanded.status().message());
    std::istringstream stream(expanded.ok() ? *expanded : "");
    std::vector<std::string> words;
    for (std::string word; stream >> word;) words.push_back(word);
    return words;
  }

  std::optional<net::IpAddress> SingleIp(std::string_view path, const std::string& fallback = {}) {
    const std::vector<std::string> words = Expand(path, settings_.Text(path, fallback));
    if (words.empty()) return std::nullopt;
    const std::optional<net::IpAddress> address = ParseIpInOptionalBrackets(words.front());
    if (words.size() > 1) settings_.Fail(path, "cannot contain multiple addresses");
    if (!address) settings_.Fail(path, "must be an IP address, not \"" + words.front() + "\"");
    return address;
  }

  std::optional<net::IpAddress> AdvertisedIp(std::string_view path) {
    const std::optional<net::IpAddress> address = SingleIp(path);
    if (address && frontend::consul::IsWildcardAddress(address->ToString()))
      settings_.Fail(path, "cannot be 0.0.0.0, :: or [::]");
    return address;
  }

  // Returns zero for a closed port.
  std::uint16_t Port(std::string_view path, std::int64_t fallback) {
    const std::int64_t port = settings_.Integer(path, fallback);
    if (port > UINT16_MAX) settings_.Fail(path, "is an invalid port: " + std::to_string(port));
    return static_cast<std::uint16_t>(std::clamp<std::int64_t>(port, 0, UINT16_MAX));
  }

  std::uint16_t RequiredPort(std::string_view path, std::uint16_t fallback) {
    const std::uint16_t port = Port(path, fallback);
    if (port == 0) settings_.Fail(path, "must be greater than zero");
    return port;
  }

  void ReadNodeAddresses() {
    const std::optional<net::IpAddress> bind = SingleIp("bind_addr", config_.dev ? "127.0.0.1" : "0.0.0.0");
    if (!bind) return settings_.Fail("bind_addr", "is empty, or its template matches no address of this host");
    config_.bind_address = bind->ToString();
    config_.lan_address = SingleIp("serf_lan").value_or(*bind).ToString();
    net::IpAddress lan = AdvertisedIp("advertise_addr").value_or(*bind);
    if (frontend::consul::IsWildcardAddress(lan.ToString())) {
      const Result<net::IpAddress> chosen = ChooseAdvertiseAddress(interfaces_, lan.v4());
      if (!chosen.ok()) return settings_.Fail("advertise_addr", "is needed: " + chosen.status().message());
      lan = *chosen;
    }
    config_.agent.advertise = config_.member.advertise_address = lan.ToString();
    MergedSettings::StringMap tagged = settings_.Map("tagged_addresses");
    TagAddresses("lan", "advertise_addr", lan, &tagged);
    TagAddresses("wan", "advertise_addr_wan", AdvertisedIp("advertise_addr_wan").value_or(lan), &tagged);
    for (const auto& [tag, address] : tagged) config_.agent.tagged_addresses.push_back({tag, address});
  }

  void TagAddresses(const std::string& tag, const std::string& path, const net::IpAddress& address,
                    MergedSettings::StringMap* tagged) {
    (*tagged)[tag] = address.ToString();
    for (const bool ipv4 : {true, false}) {
      const char* family = ipv4 ? "_ipv4" : "_ipv6";
      const std::optional<net::IpAddress> given = AdvertisedIp(path + family);
      if (given && given->v4() != ipv4) settings_.Fail(path + family, "has an address of the other IP version");
      if (given || address.v4() == ipv4) (*tagged)[tag + family] = given.value_or(address).ToString();
    }
  }

  std::string ListenList(const std::string& protocol, std::int64_t default_port) {
    const std::uint16_t port = Port("ports." + protocol, default_port);
    std::string path = "addresses." + protocol;
    std::vector<std::string> words = Expand(path, settings_.Text(path));
    if (words.empty()) {
      path = "client_addr";
      words = Expand(path, settings_.Text(path, "127.0.0.1"));
    }
    std::string list;
    for (const std::string& word : std::set(words.begin(), words.end())) {
      const bool is_socket = word.starts_with(env::kSocketFileScheme);
      const std::optional<net::IpAddress> ip = ParseIpInOptionalBrackets(word);
      if (!ip && !is_socket) settings_.Fail(path, "must hold IP addresses or unix://PATH, not \"" + word + "\"");
      if (port == 0) continue;
      if (is_socket && protocol == "dns") settings_.Fail(path, "cannot be a unix socket for DNS");
      const std::string address = ip ? env::HostPort{ip->ToString(), port}.ToString() : word;
      if (!listening_.insert(address).second)
        settings_.Fail("ports." + protocol, "repeats the address " + address + " of another protocol");
      list.append(list.empty() ? "" : ",").append(address);
    }
    return list;
  }

  void ReadJoinEntry(std::string_view path, const std::string& entry) {
    if (entry.find("provider=") != std::string::npos) {
      return settings_.Fail(path,
                            "uses cloud auto-join (provider=...), which is not supported: list the servers' "
                            "addresses, or a DNS name that resolves to them");
    }
    for (std::string word : Expand(path, entry)) {
      word.erase(0, word.find('/') + 1);  // An address may start with the node's name and a slash.
      const std::optional<net::IpAddress> ip = ParseIpInOptionalBrackets(word);
      const bool has_port = !ip && word.find(':') != std::string::npos;
      const Result<env::HostPort> address =
          has_port ? env::ParseHostPort(word) : env::HostPort{ip ? ip->ToString() : word, config_.lan_port};
      if (!address.ok() || address->host.empty()) {
        config_.warnings.push_back(std::string(path) + ": \"" + word + "\" is skipped, because it is not HOST[:PORT]");
      } else if (std::ranges::count(config_.join, *address) == 0) {
        config_.join.push_back(*address);
      }
    }
  }

  MergedSettings& settings_;
  const InterfaceAddresses& interfaces_;
  ConsulConfig& config_;
  std::set<std::string> listening_;
};

std::string ListWithBothFamilies(const std::string& list) {
  std::vector<std::string> socket_files;
  std::optional<env::HostPort> wildcard;
  for (const std::string_view text : SplitList(list)) {
    const Result<env::HostPort> address = env::ParseHostPort(text);
    if (text.starts_with(env::kSocketFileScheme)) {
      socket_files.emplace_back(text);
    } else if (address.ok() && env::WithBothFamilies(address->host) == "::") {
      wildcard = env::HostPort{"::", address->port};
    }
  }
  if (!wildcard) return list;

  // All IP addresses of the list have the same port, so the wildcard replaces them.
  return wildcard->ToString() + (socket_files.empty() ? "" : "," + absl::StrJoin(socket_files, ","));
}

}  // namespace

void ServeBothFamilies(MergedSettings& settings, ConsulConfig* config) {
  config->bind_address = env::WithBothFamilies(config->bind_address);
  config->lan_address = env::WithBothFamilies(config->lan_address);
  AgentArguments& agent = config->agent;
  agent.listen_dns = ListWithBothFamilies(agent.listen_dns);

  // The agent enforces this list only by not listening for other callers.
  const std::vector<std::string> writers = settings.List("http_config.allow_write_http_from");
  if (!writers.empty() && !std::ranges::contains(writers, "::/0")) return;
  agent.listen = ListWithBothFamilies(agent.listen);
  agent.listen_https = ListWithBothFamilies(agent.listen_https);
}

void ReadAddressSettings(MergedSettings& settings, const InterfaceAddresses& interfaces, ConsulConfig* config) {
  AddressReader(settings, interfaces, config).Run();
}

}  // namespace quorate::cli::consul
