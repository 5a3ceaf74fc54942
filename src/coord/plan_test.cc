// Tests that a Plan matches what its command does.
#include "coord/plan.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "base/time_units.h"
#include "coord/command_testing.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

using AccessType = KeyAccess::Type;

bool Covers(const KeyAccess& access, const std::string& key) {
  if (access.end.empty()) return key == access.key;
  return key >= access.key && (access.end == std::string_view("\0", 1) || key < access.end);
}

bool PlanIncludesKey(const CommandBody& body, const std::string& key, std::int64_t lease_of_key) {
  for (const KeyAccess& access : Plan(body).accesses()) {
    const bool by_key = access.type != AccessType::kKeepsSessionKeys && access.type != AccessType::kDeletesSessionKeys;
    if (by_key ? Covers(access, key) : access.session == lease_of_key) return true;
  }
  return false;
}

std::optional<store::KeyValue> Find(const Machine& machine, const std::string& key) {
  RangeRequest range;
  range.key = key;
  const RangeResponse found = *machine.Range(range);
  return found.kvs.empty() ? std::nullopt : std::optional(found.kvs.front());
}

// Only one of two machines has a certain key. A command whose plan does not cover that key must have the same outcome
// on both machines, and must leave the key unchanged.
TEST(PlanTest, KeyOutsidePlanIsNeitherReadNorWritten) {
  std::set<std::size_t> kinds;
  EXPECT_TRUE(rc::check([&kinds] {
    MachineHarness with, without;
    const auto apply_to_both = [&](const Command& command) {
      const Bytes encoded(EncodeCommand(command));
      const std::string outcome = OutcomeToString(with.ApplyEncoded(encoded));
      RC_ASSERT(outcome == OutcomeToString(without.ApplyEncoded(encoded)));
    };
    const std::string key = any::Key();
    const std::int64_t lease = *rc::gen::element<std::int64_t>(0, 4);
    apply_to_both({{}, RaiseFeatureLevel{kFeatureLevelMax, {{ReplicaId(1), "a", {"a"}}}}});
    apply_to_both({{}, LeaseGrantRequest{4, 60}});
    apply_to_both({{}, MachineHarness::MakePut(key, "value", lease)});
    with.Put(key, "value", lease);
    without.Delete(key);
    const std::optional<store::KeyValue> before = Find(with.machine(), key);
    for (int step = 40; step > 0; --step) {
      // Generates at full size from the first run on. Otherwise the rare kinds would hardly occur.
      Command command{any::Sender(), *rc::gen::resize(rc::kNominalSize, rc::gen::exec(any::Body))};
      command.envelope.cluster_time_ns = static_cast<std::uint64_t>(41 - step) * kSecond;
      RC_ASSERT(Plan(command.body).reads_values() || with->ReadBytes(command.body) == 0);
      if (PlanIncludesKey(command.body, key, lease)) continue;
      kinds.insert(command.body.index());
      apply_to_both(command);
      RC_ASSERT(!Find(without.machine(), key).has_value());
      const std::optional<store::KeyValue> after = Find(with.machine(), key);
      RC_ASSERT(after.has_value());
      RC_ASSERT(after->mod_revision == before->mod_revision);
    }
  }));
  EXPECT_EQ(kinds.size(), std::variant_size_v<CommandBody>) << "command_testing.h knows every kind";
}

CommandBody Put(std::string key, std::string value) {
  return MachineHarness::MakePut(std::move(key), std::move(value));
}

TEST(PlanTest, TxnAddedBytesAreThoseOfLargerBranch) {
  const std::uint64_t small = Plan(Put("k", "v")).added_bytes();
  const std::uint64_t large = Plan(Put("k", "value")).added_bytes();
  EXPECT_GT(large, small);
  TxnRequest txn;
  EXPECT_EQ(Plan(CommandBody(txn)).added_bytes(), 0u);
  txn.success = {MachineHarness::MakePut("k", "v")};
  txn.failure = {std::make_shared<const TxnRequest>(txn), MachineHarness::MakePut("k", "value"),
                 std::shared_ptr<const TxnRequest>()};
  EXPECT_EQ(Plan(CommandBody(txn)).added_bytes(), small + large);
}

}  // namespace
}  // namespace quorate::coord
