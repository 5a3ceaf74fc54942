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

// Parses _NAME._TAG (RFC 2782). The tag "tcp" matches any tag.
ParsedName ParseRfc2782Name(ParsedName::Kind kind, Labels labels) {
  const auto has_underscore = [](std::string_view label) { return label.starts_with('_'); };
  if (labels.size() > 2 || !std::ranges::all_of(labels, has_underscore)) return {kNonexistent};
  if (labels.size() < 2) return {kEmptyNonTerminal};
  return {kind, std::string(labels[0].substr(1)), std::string(labels[1] == "_tcp" ? "" : labels[1].substr(1))};
}

// Parses the labels that precede the datacenter and the domain.
ParsedName ParseLocalName(Labels labels) {
  if (StripSuffix("service", &labels)) {
    if (labels.empty() || labels.back().starts_with('_')) return ParseRfc2782Name(kService, labels);
    return {kService, std::string(labels.back()), JoinLabels(labels.first(labels.size() - 1))};
  }
  if (StripSuffix("query", &labels)) {
    if (labels.empty() || labels.back() == "_tcp") return ParseRfc2782Name(kQuery, labels);
    return {kQuery, JoinLabels(labels)};
  }
  if (StripSuffix("node", &labels)) return {labels.empty() ? kEmptyNonTerminal : kNode, JoinLabels(labels)};
  if (StripSuffix("addr", &labels)) {
    if (const auto address = ParseHexAddress(JoinLabels(labels))) return {.kind = kAddress, .address = *address};
    return {labels.empty() ? kEmptyNonTerminal : kNonexistent};
  }
  return ParseRfc2782Name(kService, labels);
}

ParsedName ParseNameInDomain(Labels labels, std::string_view datacenter) {
  if (labels.empty()) return {kApex};
  if (labels.size() == 1 && labels[0] == "ns") return {kNameServer};
  StripSuffix(datacenter, &labels);
  return ParseLocalName(labels);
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
