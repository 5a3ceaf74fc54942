#include "coord/plan.h"

#include <variant>

#include "coord/kv/kv_executor.h"

namespace quorate::coord {

// Each per-kind function is optional. A kind that does not define one accesses no keys, or reads or adds no bytes.
KeyAccesses Plan::accesses() const {
  KeyAccesses accesses;
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { AddKeyAccesses(body, &accesses); }) AddKeyAccesses(body, &accesses);
      },
      body_);
  return accesses;
}

bool Plan::reads_values() const {
  return std::visit(
      [](const auto& body) {
        if constexpr (requires { MayReadValues(body); }) return MayReadValues(body);
        return false;
      },
      body_);
}

bool Plan::may_be_long() const {
  return std::visit(
      [](const auto& body) {
        if constexpr (requires { MayBeLong(body); }) return MayBeLong(body);
        return false;
      },
      body_);
}

std::uint64_t Plan::added_bytes() const {
  return std::visit(
      [](const auto& body) -> std::uint64_t {
        if constexpr (requires { AddsBytes(body); }) return AddsBytes(body);
        return 0;
      },
      body_);
}

std::uint64_t Plan::read_bytes(const store::Keyspace& keys) const {
  return std::visit(
      [&](const auto& body) -> std::uint64_t {
        constexpr auto kPrecision = store::SizePrecision::kLowerBound;
        if constexpr (requires { ReadBytes(keys, body, kPrecision); }) return ReadBytes(keys, body, kPrecision);
        return 0;
      },
      body_);
}

KeyAccesses KeyAccessesOf(const TxnRequest& txn) {
  KeyAccesses accesses;
  AddKeyAccesses(txn, &accesses);
  return accesses;
}

}  // namespace quorate::coord
