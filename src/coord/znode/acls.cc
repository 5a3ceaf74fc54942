#include "coord/znode/acls.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "coord/znode/rows.h"

namespace quorate::coord {
namespace {

// Consumes `prefix` and a decimal number of at most `max` from the front of `text`.
std::optional<std::uint32_t> ConsumeNumber(std::string_view prefix, std::uint32_t max, std::string_view* text) {
  if (!text->starts_with(prefix)) return std::nullopt;
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text->data() + prefix.size(), text->data() + text->size(), number);
  text->remove_prefix(static_cast<std::size_t>(end - text->data()));
  return error == std::errc() && number <= max ? std::optional(number) : std::nullopt;
}

template <class Map>
std::uint32_t PermissionsAt(const Map& permissions, const typename Map::key_type& key) {
  const auto found = permissions.find(key);
  return found == permissions.end() ? 0 : found->second;
}

std::optional<absl::uint128> ConsumeIpv4(std::string_view* text) {
  absl::uint128 address = 0;
  for (const std::string_view prefix : {"", ".", ".", "."}) {
    const std::optional<std::uint32_t> byte = ConsumeNumber(prefix, 255, text);
    if (!byte) return std::nullopt;
    address = address << 8 | *byte;
  }
  return address;
}

// Consumes groups such as "fd00:1", and appends them to `bits`. Returns their number, or nullopt if one is invalid.
std::optional<int> ConsumeIpv6Groups(std::string_view* text, absl::uint128* bits) {
  constexpr int kDigitsMax = 4;
  int count = 0;
  for (; !text->empty() && !text->starts_with("::") && !text->starts_with('/'); ++count) {
    if (count > 0 && !text->starts_with(':')) return std::nullopt;
    if (count > 0) text->remove_prefix(1);

    std::uint16_t group = 0;
    const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), group, 16);
    if (error != std::errc() || end - text->data() > kDigitsMax) return std::nullopt;
    text->remove_prefix(static_cast<std::size_t>(end - text->data()));
    *bits = *bits << 16 | group;
  }
  return count;
}

// Like ZooKeeper, it accepts neither a zone nor an embedded IPv4 address.
std::optional<absl::uint128> ConsumeIpv6(std::string_view* text) {
  constexpr int kGroups = 8;
  absl::uint128 head = 0, tail = 0;
  const std::optional<int> head_groups = ConsumeIpv6Groups(text, &head);
  if (!head_groups) return std::nullopt;
  if (!text->starts_with("::")) return *head_groups == kGroups ? std::optional(head) : std::nullopt;

  text->remove_prefix(2);
  const std::optional<int> tail_groups = ConsumeIpv6Groups(text, &tail);
  if (!tail_groups || *head_groups + *tail_groups >= kGroups) return std::nullopt;
  return *head_groups == 0 ? tail : head << (16 * (kGroups - *head_groups)) | tail;
}

}  // namespace

std::optional<Subnet> Subnet::Parse(std::string_view text) {
  const bool is_ipv6 = text.contains(':');
  const std::optional<absl::uint128> address = is_ipv6 ? ConsumeIpv6(&text) : ConsumeIpv4(&text);
  if (!address) return std::nullopt;

  const std::uint32_t width = is_ipv6 ? 128 : 32;
  const std::optional<std::uint32_t> bits = text.empty() ? width : ConsumeNumber("/", width, &text);
  if (!bits || !text.empty()) return std::nullopt;
  return Subnet{is_ipv6, *address, *bits == 0 ? 0 : absl::Uint128Max() << static_cast<int>(width - *bits)};
}

IndexedAcl::IndexedAcl(Acl entries) : entries_(std::move(entries)) {
  for (const auto& [permissions, who] : entries_) {
    if (who.scheme == "sasl") sasl_permissions_ |= permissions;
    if (who.scheme == "world" && who.id == "anyone") {
      anyone_permissions_ |= permissions;
    } else if (who.scheme != "ip") {
      by_id_[{who.scheme, who.id}] |= permissions;
    } else if (const std::optional<Subnet> net = Subnet::Parse(who.id)) {
      by_subnet_[{net->is_ipv6, net->mask}][net->address & net->mask] |= permissions;
    }
  }
}

std::uint32_t IndexedAcl::PermissionsOf(const ZnodeCaller& caller, bool matches_ipv6) const {
  if (entries_.empty() || caller.super) return AclEntry::kAll;
  std::uint32_t permissions = anyone_permissions_;
  for (const AclId& caller_id : caller.ids) permissions |= PermissionsOf(caller_id, matches_ipv6);
  return permissions;
}

std::uint32_t IndexedAcl::PermissionsOf(const AclId& caller_id, bool matches_ipv6) const {
  if (caller_id.scheme == "sasl" && caller_id.id == "super") return sasl_permissions_;
  if (caller_id.scheme != "ip") return PermissionsAt(by_id_, {caller_id.scheme, caller_id.id});
  const std::optional<Subnet> host = by_subnet_.empty() ? std::nullopt : Subnet::Parse(caller_id.id);
  if (!host || (host->is_ipv6 && !matches_ipv6)) return 0;
  std::uint32_t permissions = 0;
  for (const auto& [family_and_mask, by_address] : by_subnet_) {
    const auto& [is_ipv6, mask] = family_and_mask;
    if (is_ipv6 == host->is_ipv6) permissions |= PermissionsAt(by_address, host->address & mask);
  }
  return permissions;
}

bool Acls::Load(std::string_view number, std::string_view row) {
  Reader key(number);
  std::optional<Acl> acl = DecodeFieldsRow<Acl>(row);
  if (!acl) return false;
  Add(key.GetOrdered64(), std::string(row), *std::move(acl));
  return key.Done();
}

void Acls::Add(std::uint64_t number, std::string row, Acl acl) {
  bytes_ += row.size();
  numbers_.emplace(std::move(row), number);
  lists_[number].acl = std::make_shared<const IndexedAcl>(std::move(acl));
}

std::uint64_t Acls::Intern(const Acl& acl) {
  if (acl.empty()) return 0;
  std::string row = EncodeFieldsRow(acl);
  if (const auto known = numbers_.find(row); known != numbers_.end()) return known->second;
  const std::uint64_t number = lists_.empty() ? 1 : lists_.rbegin()->first + 1;
  tables_.Insert(store::Table::kZnode, RowKey(ZnodeRow::kAcl, OrderedNumber(number)), Bytes::Copy(row));
  Add(number, std::move(row), acl);
  return number;
}

void Acls::AdjustRefCount(std::uint64_t number, int delta) {
  if (number == 0) return;
  std::int64_t& ref_count = lists_.at(number).ref_count;
  ref_count += delta;
  if (ref_count == 0) sweep_candidates_.push_back(number);
}

void Acls::Sweep() {
  for (const std::uint64_t number : std::exchange(sweep_candidates_, {})) {
    const auto list = lists_.find(number);
    if (list == lists_.end() || list->second.ref_count != 0) continue;
    const std::string row = EncodeFieldsRow(list->second.acl->entries());
    tables_.Erase(store::Table::kZnode, RowKey(ZnodeRow::kAcl, OrderedNumber(number)), row);
    bytes_ -= row.size();
    numbers_.erase(row);
    lists_.erase(list);
  }
}

}  // namespace quorate::coord
