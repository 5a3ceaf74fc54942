#include "frontend/dns/names.h"

#include <algorithm>
#include <span>
#include <vector>

#include "frontend/dns/message.h"

namespace quorate::frontend::dns {
namespace {

using Labels = std::span<const std::string_view>;
using enum Subject::Kind;

constexpr std::string_view kNibbles = "0123456789abcdef";

std::string JoinLabels(Labels labels, std::string_view between = ".") {
  std::string text;
  for (const std::string_view label : labels) text.append(text.empty() ? "" : between).append(label);
  return text;
}

// Takes it off their end, if it is there.
bool DropDomain(std::string_view domain, Labels* labels) {
  const std::size_t count = std::ranges::count(domain, '.') + 1;
  if (labels->size() < count || JoinLabels(labels->last(count)) != domain) return false;
  *labels = labels->first(labels->size() - count);
  return true;
}

std::optional<net::IpAddress> AddressOfHex(std::string_view hex) {
  if (hex.size() % 2 != 0 || hex.find_first_not_of(kNibbles) != std::string_view::npos) return std::nullopt;
  std::string bytes;
  for (; !hex.empty(); hex.remove_prefix(2))
    bytes += static_cast<char>(kNibbles.find(hex[0]) << 4 | kNibbles.find(hex[1]));
  return net::IpAddress::OfBytes(bytes);
}

Subject ReverseSubject(Labels labels) {
  const bool v4 = DropDomain("in-addr.arpa", &labels);
  if (!v4 && !DropDomain("ip6.arpa", &labels)) return {kForeign};
  const std::vector<std::string_view> forward(labels.rbegin(), labels.rend());
  const auto address = v4 ? net::IpAddress::Parse(JoinLabels(forward)) : AddressOfHex(JoinLabels(forward, ""));
  if (!address || labels.size() != (v4 ? 4 : 32)) return {kForeign};
  return {.kind = kReverse, .address = *address};
}

// RFC 2782: _NAME._TAG, where the tag "tcp" stands for any.
Subject UnderscoredSubject(Subject::Kind kind, Labels labels) {
  const auto marked = [](std::string_view label) { return label.starts_with('_'); };
  if (labels.size() > 2 || !std::ranges::all_of(labels, marked)) return {kNothing};
  if (labels.size() < 2) return {kBranch};
  return {kind, std::string(labels[0].substr(1)), std::string(labels[1] == "_tcp" ? "" : labels[1].substr(1))};
}

// Of the labels before datacentre and domain.
Subject LocalSubject(Labels labels) {
  if (DropDomain("service", &labels)) {
    if (labels.empty() || labels.back().starts_with('_')) return UnderscoredSubject(kService, labels);
    return {kService, std::string(labels.back()), JoinLabels(labels.first(labels.size() - 1))};
  }
  if (DropDomain("query", &labels)) {
    if (labels.empty() || labels.back() == "_tcp") return UnderscoredSubject(kQuery, labels);
    return {kQuery, JoinLabels(labels)};
  }
  if (DropDomain("node", &labels)) return {labels.empty() ? kBranch : kNode, JoinLabels(labels)};
  if (DropDomain("addr", &labels)) {
    if (const auto address = AddressOfHex(JoinLabels(labels))) return {.kind = kAddress, .address = *address};
    return {labels.empty() ? kBranch : kNothing};
  }
  return UnderscoredSubject(kService, labels);
}

Subject SubjectInDomain(Labels labels, std::string_view datacenter) {
  if (labels.empty()) return {kApex};
  if (labels.size() == 1 && labels[0] == "ns") return {kNameServer};
  DropDomain(datacenter, &labels);
  return LocalSubject(labels);
}

}  // namespace

Subject SubjectOf(std::string_view name, const Settings& settings, std::string_view datacenter) {
  const std::vector<std::string_view> all = LabelsOf(name);
  Labels labels = all;
  std::string_view domains[] = {settings.domain, settings.alt_domain};
  if (domains[1].size() > domains[0].size()) std::swap(domains[0], domains[1]);  // one may lie in the other
  for (const std::string_view domain : domains) {
    if (!DropDomain(domain, &labels)) continue;
    Subject subject = SubjectInDomain(labels, datacenter);
    subject.domain = domain;
    return subject;
  }
  Subject subject = ReverseSubject(labels);
  subject.domain = settings.domain;
  return subject;
}

std::string AddressLabel(const net::IpAddress& address) {
  std::string label;
  for (const unsigned char byte : address.bytes()) label += {kNibbles[byte >> 4], kNibbles[byte & 15]};
  return label;
}

}  // namespace quorate::frontend::dns
