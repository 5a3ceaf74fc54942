#include "coord/consul/commands.h"

#include "base/prefix.h"
#include "coord/consul/acl_condition.h"
#include "coord/consul/bulk_change.h"
#include "coord/consul/locks.h"
#include "coord/consul/transaction.h"
#include "coord/execution.h"

namespace quorate::coord {
namespace consul {
namespace {

// Checks the written keys against the lock guards. Destroying a session counts as a write to the keys that it holds. A
// session that ends through its TTL or a failed check releases its keys regardless of guards.
Status CheckGuards(const Operations& operations, const Execution& execution) {
  std::vector<std::pair<std::string, std::string>> ranges;
  const auto add = [&ranges](const std::string& key, bool tree) {
    const std::string first = std::string(kGuardPrefix) + key;
    ranges.emplace_back(first, tree ? PrefixEnd(first) : "");
  };
  for (const auto& [verb, record] : operations) {
    if (IsReadOnly(verb)) continue;
    if (verb == Verb::kClear || verb == Verb::kRestore) add("", true);
    if (const auto entry = Unpack<Entry>(record)) add(entry->key, verb == Verb::kDeleteTree);
    if (const auto session = Unpack<Session>(record); session && verb == Verb::kDelete) {
      for (const Entry& locked : execution.state.consul->Lookup<Entry>(By::kSession, KeyOf(*session)))
        add(locked.key, false);
    }
  }
  return execution.state.fencing.Admit(execution.envelope,
                                       {.ranges = {ranges.begin(), ranges.end()}, .is_consul = true});
}

}  // namespace
}  // namespace consul

Result<ConsulChanged> Execute(const ChangeConsul& change, const Execution& execution) {
  std::optional<consul::Operations> operations = consul::DecodeOperations(change);
  if (!operations) return consul::NoSuchOperation();
  if (execution.state.level.now() >= consul::kAclConditionLevel)
    RETURN_IF_ERROR(consul::TakeAclConditions(*execution.state.consul, &*operations));
  if (execution.state.fencing.AppliesTo(execution.envelope))
    RETURN_IF_ERROR(consul::CheckGuards(*operations, execution));

  State& state = execution.state;
  const consul::BulkChange::Inputs inputs{static_cast<consul::Index>(state.timeline->revision()) + 1,
                                          execution.now_ns(), state.level.now()};
  consul::Outcome outcome;
  consul::Index used_index = 0;
  if (consul::BulkChange* bulk = execution.bulk_change; bulk != nullptr && bulk->HasResultFor(inputs)) {
    outcome = bulk->Adopt(*state.consul, *state.buffer, execution.changes);
    used_index = bulk->used_index();
  } else {
    consul::Transaction transaction(*state.consul, inputs.index, inputs.now_ns, inputs.level, execution.changes);
    outcome = transaction.Run(*operations);
    used_index = transaction.used_index();
  }

  if (used_index != 0)
    execution.watches.OnApplied(state.timeline->AllocateRevisionAtLeast(static_cast<Revision>(used_index)), {});
  return consul::EncodeOutcome(outcome);
}

}  // namespace quorate::coord
