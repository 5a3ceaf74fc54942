#include "coord/consul/reads.h"

#include "coord/consul/store.h"
#include "coord/errors.h"

namespace quorate::coord::consul {

std::string Title(const Entry& entry) {
  return "key " + Quote(entry.key);
}
std::string Title(const Node& node) {
  return "node " + Quote(node.name);
}
std::string Title(const Service& service) {
  return "service " + Quote(service.id) + " on node " + Quote(service.node);
}
std::string Title(const Check& check) {
  return "check " + Quote(check.id) + " on node " + Quote(check.node);
}

void Results::Add(Packed record) {
  bytes_ += record.bytes.size() + kResultOverheadBytes;
  outcome_.results.push_back(std::move(record));
}

void Results::AddRecord(const Entry& entry) {
  Add(Pack(Entry{entry.key, {}, entry.flags, entry.session, entry.lock_index, entry.create_index, entry.modify_index}));
}

// A failure can quote a large record. Stopping a list that has already failed changes no state.
bool Results::full() const {
  return bytes_ > kResultBytesMax || failure_bytes_ > kResultBytesMax;
}

void Results::End(const Status& status) {
  if (!status.ok()) outcome_.failures.push_back({ended_, status.message(), status.code() == StatusCode::kAborted});
  failure_bytes_ += status.message().size();
  if (full()) outcome_.failures.push_back({ended_, errors::ReadsTooMuch().message()});
  ++ended_;
}

Outcome Results::Take() && {
  if (!outcome_.failures.empty()) outcome_.results.clear();
  return std::move(outcome_);
}

template <class Record>
Status Results::Get(const Record& request, const Record* found) {
  if (found == nullptr) return Declined(Title(request) + " doesn't exist");
  Add(Pack(*found));
  return {};
}

Status Results::Read(const Store& store, const Operation& operation) {
  if (const auto entry = Unpack<Entry>(operation.record)) return ReadEntry(store, operation.verb, *entry);
  if (operation.verb != Verb::kGet) return NoSuchOperation();
  if (const auto node = Unpack<Node>(operation.record)) {
    return Get(*node, node->id.empty() ? store.Find<Node>(KeyOf(*node))
                                       : store.Linked<Node>(By::kName, Lower(node->id)).first());
  }
  if (const auto service = Unpack<Service>(operation.record))
    return Get(*service, store.Find<Service>(KeyOf(*service)));
  if (const auto check = Unpack<Check>(operation.record)) return Get(*check, store.Find<Check>(KeyOf(*check)));
  return NoSuchOperation();
}

Status Results::ReadEntry(const Store& store, Verb verb, const Entry& request) {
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
      return found == nullptr ? Status() : Declined(Title(request) + " exists");
    case Verb::kCheckIndex:
      if (found == nullptr) return Declined("failed to check index, " + Title(request) + " doesn't exist");
      if (found->modify_index == request.modify_index) break;
      return Declined("failed index check for " + Title(request) + ", current modify index " +
                      std::to_string(found->modify_index) + " != " + std::to_string(request.modify_index));
    case Verb::kCheckSession:
      if (found == nullptr) return Declined("failed to check session, " + Title(request) + " doesn't exist");
      if (found->session == request.session) break;
      return Declined("failed session check for " + Title(request) + ", current session " + Quote(found->session) +
                      " != " + Quote(request.session));
    default:
      return NoSuchOperation();
  }
  AddRecord(*found);
  return {};
}

Outcome Read(const Store& store, const Operations& operations) {
  Results results;
  for (const Operation& operation : operations) {
    if (!results.full()) results.End(results.Read(store, operation));
  }
  return std::move(results).Take();
}

}  // namespace quorate::coord::consul
