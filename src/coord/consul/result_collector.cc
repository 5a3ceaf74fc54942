#include "coord/consul/result_collector.h"

#include "coord/consul/store.h"
#include "coord/errors.h"

namespace quorate::coord::consul {

std::string Describe(const Entry& entry) {
  return "key " + Quote(entry.key);
}
std::string Describe(const Node& node) {
  return "node " + Quote(node.name);
}
std::string Describe(const Service& service) {
  return "service " + Quote(service.id) + " on node " + Quote(service.node);
}
std::string Describe(const Check& check) {
  return "check " + Quote(check.id) + " on node " + Quote(check.node);
}

void ResultCollector::Add(PackedRecord record) {
  bytes_ += record.bytes.size() + kResultOverheadBytes;
  outcome_.results.push_back(std::move(record));
}

void ResultCollector::AddRecord(const Entry& entry) {
  Add(Pack(Entry{entry.key, {}, entry.flags, entry.session, entry.lock_index, entry.create_index, entry.modify_index}));
}

// A failure can quote a large record. Stopping a list that has already failed changes no state.
bool ResultCollector::full() const {
  return bytes_ > kResultBytesMax || failure_bytes_ > kResultBytesMax;
}

void ResultCollector::FinishOperation(const Status& status) {
  if (!status.ok())
    outcome_.failures.push_back({operation_index_, status.message(), status.code() == StatusCode::kAborted});
  failure_bytes_ += status.message().size();
  if (full()) outcome_.failures.push_back({operation_index_, errors::ReadsTooMuch().message()});
  ++operation_index_;
}

Outcome ResultCollector::Take() && {
  if (!outcome_.failures.empty()) outcome_.results.clear();
  return std::move(outcome_);
}

template <class Record>
Status ResultCollector::Get(const Record& request, const Record* found) {
  if (found == nullptr) return Declined(Describe(request) + " doesn't exist");
  Add(Pack(*found));
  return {};
}

Status ResultCollector::Read(const Store& store, const Operation& operation) {
  if (const auto entry = Unpack<Entry>(operation.record)) return ReadEntry(store, operation.verb, *entry);
  if (operation.verb != Verb::kGet) return NoSuchOperation();
  if (const auto node = Unpack<Node>(operation.record)) {
    return Get(*node, node->id.empty() ? store.Find<Node>(KeyOf(*node))
                                       : store.Lookup<Node>(By::kName, Lower(node->id)).first());
  }
  if (const auto service = Unpack<Service>(operation.record))
    return Get(*service, store.Find<Service>(KeyOf(*service)));
  if (const auto check = Unpack<Check>(operation.record)) return Get(*check, store.Find<Check>(KeyOf(*check)));
  return NoSuchOperation();
}

Status ResultCollector::ReadEntry(const Store& store, Verb verb, const Entry& request) {
  const Entry* found = store.Find<Entry>(request.key);
  switch (verb) {
    case Verb::kGet:
      return Get(request, found);
    case Verb::kGetOrEmpty:
      Add(found != nullptr ? Pack(*found) : Pack(Entry{request.key}));
      return {};
    case Verb::kGetTree:
      for (const Entry& entry : store.All<Entry>(request.key)) {
        if (full()) break;
        Add(Pack(entry));
      }
      return {};
    case Verb::kCheckNotExists:
      return found == nullptr ? Status() : Declined(Describe(request) + " exists");
    case Verb::kCheckIndex:
      if (found == nullptr) return Declined("failed to check index, " + Describe(request) + " doesn't exist");
      if (found->modify_index == request.modify_index) break;
      return Declined("failed index check for " + Describe(request) + ", current modify index " +
                      std::to_string(found->modify_index) + " != " + std::to_string(request.modify_index));
    case Verb::kCheckSession:
      if (found == nullptr) return Declined("failed to check session, " + Describe(request) + " doesn't exist");
      if (found->session == request.session) break;
      return Declined("failed session check for " + Describe(request) + ", current session " + Quote(found->session) +
                      " != " + Quote(request.session));
    default:
      return NoSuchOperation();
  }
  AddRecord(*found);
  return {};
}

Outcome Read(const Store& store, const Operations& operations) {
  ResultCollector results;
  for (const Operation& operation : operations) {
    if (!results.full()) results.FinishOperation(results.Read(store, operation));
  }
  return std::move(results).Take();
}

}  // namespace quorate::coord::consul
