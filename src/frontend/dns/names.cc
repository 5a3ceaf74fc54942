#include "frontend/dns/names.h"

#include <algorithm>
#include <span>
#include <vector>

#include "base/hex.h"
#include "frontend/dns/message.h"

namespace quorate::frontend::dns {
namespace {

using Labels = std::span<const std::string_view>;
using enum ParsedName::Kind;

std::string JoinLabels(Labels labels, std::string_view separator = ".") {
  std::string text;
  for (const std::string_view label : labels) text.append(text.empty() ? "" : separator).append(label);
  return text;
}

// Removes `domain` from the end of `labels`. Returns false if the labels do not end with it.
bool StripSuffix(std::string_view domain, Labels* labels) {
  const std::size_t count = std::ranges::count(domain, '.') + 1;
  if (labels->size() < count || JoinLabels(labels->last(count)) != domain) return false;
  *labels = labels->first(labels->size() - count);
  return true;
}

std::optional<net::IpAddress> ParseHexAddress(std::string_view hex) {
  const std::optional<std::string> bytes = ParseHexBytes(hex);
  return bytes ? net::IpAddress::FromBytes(*bytes) : std::nullopt;
}

ParsedName ParseReverseName(Labels labels) {
  const bool v4 = StripSuffix("in-addr.arpa", &labels);
  if (!v4 && !StripSuffix("ip6.arpa", &labels)) return {kOutOfZone};
  const std::vector<std::string_view> forward(labels.rbegin(), labels.rend());
  const auto address = v4 ? net::IpAddress::Parse(JoinLabels(forward)) : ParseHexAddress(JoinLabels(forward, ""));
  if (!address || labels.size() != (v4 ? 4 : 32)) return {kOutOfZone};
  return {.kind = kReverse, .address = *address};
}

bool HasUnderscore(std::string_view label) {
  return label.starts_with('_');
}

// Parses _NAME._TAG (RFC 2782). The tag "tcp" matches any tag.
ParsedName ParseRfc2782Name(Labels labels) {
  if (labels.size() > 2 || !std::ranges::all_of(labels, HasUnderscore)) return {kNonexistent};
  if (labels.size() < 2) return {kEmptyNonTerminal};
  return {kService, std::string(labels[0].substr(1)), std::string(labels[1] == "_tcp" ? "" : labels[1].substr(1))};
}

// Parses the labels that precede "service".
ParsedName ParseServiceName(Labels labels) {
  if (labels.empty()) return {kEmptyNonTerminal};
  if (labels.size() == 2 && std::ranges::all_of(labels, HasUnderscore)) return ParseRfc2782Name(labels);
  return {.kind = kService,
          .name = std::string(labels.back()),
          .tag = JoinLabels(labels.first(labels.size() - 1)),
          .has_subdomains = labels.size() == 1 && HasUnderscore(labels[0])};
}

// Parses the labels that precede "query". In _NAME._PROTOCOL, the protocol has no meaning.
ParsedName ParseQueryName(Labels labels) {
  if (labels.empty() || (labels.size() == 1 && labels[0] == "_tcp")) return {kEmptyNonTerminal};
  const bool is_rfc2782 = labels.size() > 1 && HasUnderscore(labels.front()) && HasUnderscore(labels.back());
  return {kQuery, is_rfc2782 ? JoinLabels(labels.first(labels.size() - 1)).substr(1) : JoinLabels(labels)};
}

// Parses the labels that precede the datacenter and the domain.
ParsedName ParseLocalName(Labels labels) {
  if (StripSuffix("service", &labels)) return ParseServiceName(labels);
  if (StripSuffix("query", &labels)) return ParseQueryName(labels);
  if (StripSuffix("node", &labels)) return {labels.empty() ? kEmptyNonTerminal : kNode, JoinLabels(labels)};
  if (StripSuffix("addr", &labels)) {
    if (const auto address = ParseHexAddress(JoinLabels(labels))) return {.kind = kAddress, .address = *address};
    return {labels.empty() ? kEmptyNonTerminal : kNonexistent};
  }
  return ParseRfc2782Name(labels);
}

// Parses a name that ends in pairs such as "dc1.dc" and "http.port", in any order.
ParsedName ParseLabelledName(Labels labels, std::string_view datacenter) {
  constexpr std::string_view kKeys[] = {"dc", "port", "ns", "ap"};
  std::string_view port_name;
  while (!labels.empty() && std::ranges::contains(kKeys, labels.back())) {
    if (labels.size() == 1) return {kEmptyNonTerminal};
    const std::string_view key = labels.back(), value = labels[labels.size() - 2];
    labels = labels.first(labels.size() - 2);
    if (key == "port") {
      port_name = value;
    } else if (value != (key == "dc" ? datacenter : "default")) {
      return {kNonexistent};
    }
  }

  ParsedName parsed = ParseLocalName(labels);
  if (!port_name.empty() && parsed.kind != kService && parsed.kind != kEmptyNonTerminal) return {kNonexistent};
  parsed.port_name = port_name;
  return parsed;
}

ParsedName ParseNameInDomain(Labels labels, std::string_view datacenter) {
  if (labels.empty()) return {kApex};
  if (labels.size() == 1 && labels[0] == "ns") return {kNameServer};

  // The plain form comes first, because a datacenter may be named "dc" or "ap".
  Labels local = labels;
  StripSuffix(datacenter, &local);
  if (ParsedName parsed = ParseLocalName(local); parsed.kind != kNonexistent) return parsed;
  // An encoded address means the same in every datacenter.
  if (labels.size() == 3 && labels[1] == "addr") return ParseLocalName(labels.first(2));
  return ParseLabelledName(labels, datacenter);
}

}  // namespace

ParsedName ParseName(std::string_view name, const Settings& settings, std::string_view datacenter) {
  const std::vector<std::string_view> all_labels = SplitLabels(name);
  Labels labels = all_labels;
  std::string_view domains[] = {settings.domain, settings.alt_domain};
  if (domains[1].size() > domains[0].size()) std::swap(domains[0], domains[1]);  // One may be a subdomain of the other.
  for (const std::string_view domain : domains) {
    if (!StripSuffix(domain, &labels)) continue;
    ParsedName parsed = ParseNameInDomain(labels, datacenter);
    parsed.domain = domain;
    return parsed;
  }
  ParsedName parsed = ParseReverseName(labels);
  parsed.domain = settings.domain;
  return parsed;
}

std::string AddressLabel(const net::IpAddress& address) {
  return HexBytes(address.bytes());
}

}  // namespace quorate::frontend::dns
