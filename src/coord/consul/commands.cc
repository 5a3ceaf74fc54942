#include "coord/consul/commands.h"

#include "base/prefix.h"
#include "coord/consul/locks.h"
#include "coord/consul/transaction.h"
#include "coord/execution.h"

namespace quorate::coord {
namespace consul {
namespace {

// Who destroys a session writes its keys. One that ends by its time or by a check lets go of them anyway.
Status PassGuards(const Operations& operations, const Execution& run) {
  std::vector<std::pair<std::string, std::string>> ranges;
  const auto add = [&ranges](const std::string& key, bool tree) {
    const std::string first = std::string(kGuardPrefix) + key;
    ranges.emplace_back(first, tree ? PrefixEnd(first) : "");
  };
  for (const auto& [verb, record] : operations) {
    if (Reads(verb)) continue;
    if (verb == Verb::kClear) add("", true);
    if (const auto entry = Unpack<Entry>(record)) add(entry->key, verb == Verb::kDeleteTree);
    if (const auto session = Unpack<Session>(record); session && verb == Verb::kDelete) {
      for (const Entry& locked : run.state.consul->Linked<Entry>(By::kSession, KeyOf(*session))) add(locked.key, false);
    }
  }
  return run.state.fencing.Admit(run.envelope, {.ranges = {ranges.begin(), ranges.end()}, .of_consul = true});
}

}  // namespace
}  // namespace consul

Result<ConsulChanged> Execute(const ChangeConsul& change, const Execution& run) {
  const std::optional<consul::Operations> operations = consul::OperationsOf(change);
  if (!operations) return consul::NoSuchOperation();
  if (run.state.fencing.Concerns(run.envelope)) RETURN_IF_ERROR(consul::PassGuards(*operations, run));
  store::Timeline& timeline = *run.state.timeline;
  consul::Transaction transaction(*run.state.consul, static_cast<consul::Index>(timeline.revision()) + 1, run.now_ns(),
                                  run.state.level.now());
  const consul::Outcome outcome = transaction.Run(*operations);
  if (transaction.used_index() != 0)
    run.watches.OnApplied(timeline.LiftRevision(static_cast<Revision>(transaction.used_index())), {});
  return consul::ResponseOf(outcome);
}

}  // namespace quorate::coord
