#include "coord/consul/transaction.h"

#include <algorithm>
#include <type_traits>

#include "base/bug.h"
#include "coord/consul/check_tags.h"

namespace quorate::coord::consul {
namespace {

constexpr Index kImportedIndexMax = Index{1} << 62;
constexpr std::uint64_t kTimerNsMax = std::uint64_t{1} << 62;

template <class Record>
Status StaleIndexError(const std::string& action, const Record& record) {
  std::string description = "it";
  if constexpr (requires { Describe(record); }) description = Describe(record);
  return Declined("failed to " + action + " " + description + ", index is stale");
}

template <class Record>
bool HaveSameContent(const Record& lhs, const Record& rhs) {
  return Pack(lhs).bytes == Pack(rhs).bytes;
}
bool HaveSameContent(const Entry& lhs, const Entry& rhs) {
  return lhs.value == rhs.value && lhs.flags == rhs.flags && lhs.session == rhs.session &&
         lhs.lock_index == rhs.lock_index;
}

// Returns an empty name for the records that the change journal leaves out.
constexpr std::string_view JournalKindOf(RecordKind kind) {
  using enum RecordKind;
  constexpr std::pair<RecordKind, const char*> kKinds[] = {{kEntry, kConsulKeyKind},
                                                           {kNode, "node"},
                                                           {kService, "service"},
                                                           {kCheck, "check"},
                                                           {kPreparedQuery, "query"},
                                                           {kPolicy, "acl-policy"},
                                                           {kRole, "acl-role"},
                                                           {kToken, "acl-token"},
                                                           {kAuthMethod, "acl-auth-method"},
                                                           {kBindingRule, "acl-binding-rule"}};
  for (const auto& [known, name] : kKinds) {
    if (known == kind) return name;
  }
  return {};
}

}  // namespace

template <class Record>
void Transaction::Touch(const Record& record) {
  if constexpr (std::is_same_v<Record, Entry>) {
    Touch(TopicKind::kKey, record.key);
  } else if constexpr (std::is_same_v<Record, Session>) {
    Touch(TopicKind::kSessions);
    Touch(TopicKind::kSession, record.id);
  } else if constexpr (std::is_same_v<Record, Node>) {
    Touch(TopicKind::kNodes);
    Touch(TopicKind::kNode, record.name);
    Touch(TopicKind::kNodeChecks, record.name);
    TouchServicesOn(record.name);
  } else if constexpr (std::is_same_v<Record, Service>) {
    Touch(TopicKind::kServices);
    Touch(TopicKind::kService, record.name);
    Touch(TopicKind::kNode, record.node);
    if (level_ >= kLinkedTagsLevel && !store_.Lookup<Check>(By::kTags, KeyOf(record)).empty()) {
      Touch(TopicKind::kChecks);
      Touch(TopicKind::kNodeChecks, record.node);
    }
  } else if constexpr (std::is_same_v<Record, Check>) {
    Touch(TopicKind::kChecks);
    Touch(TopicKind::kNodeChecks, record.node);
    if (record.service_id.empty()) TouchServicesOn(record.node);
    if (!record.service_name.empty()) Touch(TopicKind::kService, record.service_name);
    const Service* service = store_.Find<Service>(NodeScopedKey(record.node, record.service_id));
    if (service != nullptr) Touch(TopicKind::kService, service->name);  // The service may have been renamed.
  } else if constexpr (std::is_same_v<Record, Event>) {
    Touch(TopicKind::kEvents);
  } else if constexpr (std::is_same_v<Record, PreparedQuery>) {
    Touch(TopicKind::kQueries);
  } else {
    Touch(std::is_same_v<Record, Note> ? TopicKind::kNotes : TopicKind::kAcls);
  }
}

template <class Record>
void Transaction::AddChange(const Record& record, bool removed) {
  constexpr std::string_view kKind = JournalKindOf(Record::kKind);
  if (kKind.empty()) return;
  const bool expires = verb_ == Verb::kExpire;
  const bool is_always_recorded = !expires && (removed || kKind.starts_with("acl-"));
  if (!is_always_recorded && !changes_.wants_all_writes()) return;
  AppliedChange change{std::string(kKind), "put"};
  if (removed) change.operation = expires ? "expire" : "delete";
  if constexpr (std::is_same_v<Record, Entry>) {
    if (verb_ == Verb::kDeleteTree || verb_ == Verb::kClear) return;  // DeleteTree adds one change for all keys.
    change.key = record.key;
    const Entry* holder = record.session.empty() ? store_.Find<Entry>(record.key) : &record;
    if (holder != nullptr && !holder->session.empty()) change.detail = "session " + holder->session;
  } else if constexpr (requires { record.node; }) {
    change.key = record.node + "/" + record.id;
  } else if constexpr (requires { record.name; } && !std::is_same_v<Record, Token>) {
    change.key = record.name;  // The id of a prepared query is a secret.
  } else {
    change.key = record.id;
  }
  if constexpr (std::is_same_v<Record, Check>) {
    const Check* old = store_.Find<Check>(KeyOf(record));
    const bool is_renewal = verb_ == Verb::kReport && old != nullptr && old->status == record.status;
    if (is_renewal) return;
    change.detail = record.status;
  }
  changes_.Add(std::move(change));
}

// Once for each node is enough: a service that this command writes later touches its own topic.
void Transaction::TouchServicesOn(std::string_view node) {
  if (QUORATE_BUG(consul_node_moves_no_service) || !nodes_with_touched_services_.insert(Lower(node)).second) return;
  for (const Service& service : store_.Lookup<Service>(By::kNode, Lower(node)))
    Touch(TopicKind::kService, service.name);
}

template <class Record>
const Record& Transaction::Upsert(Record record) {
  record.create_index = index_;
  if (const Record* old = store_.Find<Record>(KeyOf(record))) {
    record.create_index = old->create_index;
    record.modify_index = old->modify_index;
    if (HaveSameContent(record, *old)) return *old;
    if constexpr (!std::is_same_v<Record, Entry>) Touch(*old);  // An entry's only topic is its key.
  }
  record.modify_index = index_;
  Touch(record);
  AddChange(record, /*removed=*/false);
  return store_.Put(std::move(record));
}

template <class Record>
void Transaction::Remove(const Record& record) {
  const std::string key = KeyOf(record);
  if (std::is_same_v<Record, Session>) SetTimer(TimerKind::kSession, key, 0);
  if (std::is_same_v<Record, Token>) SetTimer(TimerKind::kToken, key, 0);
  if (std::is_same_v<Record, Check>) {
    SetTimer(TimerKind::kCheck, key, 0);
    SetTimer(TimerKind::kCriticalService, key, 0);
  }
  Touch(record);
  AddChange(record, /*removed=*/true);
  store_.Erase<Record>(key);
}

#define QUORATE_INSTANTIATE(Record)                   \
  template const Record& Transaction::Upsert(Record); \
  template void Transaction::Remove(const Record&);
QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_INSTANTIATE)
#undef QUORATE_INSTANTIATE

void Transaction::SetTimer(TimerKind kind, std::string_view key, std::uint64_t after_ns) {
  if (after_ns == 0) return store_.Erase<Timer>(TimerName(kind, key));
  store_.Put(Timer{TimerName(kind, key), now_ns_ + std::min(after_ns, kTimerNsMax)});
}

Status Transaction::RaiseIndex(Index index) {
  if (index > kImportedIndexMax) return Status::InvalidArgument("quorate: an imported index is at most 2^62");
  index_ = std::max(index_, index);
  return {};
}

template <class Record>
Status Transaction::Import(Record record) {
  RETURN_IF_ERROR(RaiseIndex(std::max(record.create_index, record.modify_index)));
  if (record.create_index == 0) record.create_index = index_;
  if (record.modify_index == 0) record.modify_index = index_;
  if constexpr (requires { RestartTimers(record); }) RestartTimers(record);
  if (const Record* old = store_.Find<Record>(KeyOf(record))) {
    if (Pack(*old).bytes == Pack(record).bytes) return {};
    Touch(*old);
  }
  Touch(record);
  AddChange(record, /*removed=*/false);
  store_.Put(std::move(record));
  return {};
}

template <class Record>
Status Transaction::Run(Verb verb, Record record) {
  if (verb == Verb::kSet) return Set(std::move(record));
  const Record* old = store_.Find<Record>(KeyOf(record));
  const bool index_matches = record.modify_index == (old == nullptr ? 0 : old->modify_index);
  switch (verb) {
    case Verb::kCas:
      if (!index_matches) return StaleIndexError("set", record);
      return Set(std::move(record));
    case Verb::kAdd:
      return old != nullptr ? Status() : Set(std::move(record));
    case Verb::kDeleteCas:  // Deleting a missing key succeeds, but deleting any other missing record fails.
      if (old == nullptr ? !std::is_same_v<Record, Entry> : !index_matches) return StaleIndexError("delete", record);
      [[fallthrough]];
    case Verb::kDelete:
      if (old != nullptr) Delete(*old);
      return {};
    case Verb::kImport:
      return Import(std::move(record));
    case Verb::kErase:
      if (old != nullptr) Remove(*old);
      return {};
    default:
      if constexpr (requires { RunSpecificVerb(verb, record); }) return RunSpecificVerb(verb, std::move(record));
      return NoSuchOperation();
  }
}

// Checks the due time again, because a renewal may have been applied since the expiry was proposed.
Status Transaction::Run(Verb verb, const Timer& timer) {
  if (verb != Verb::kExpire || timer.name.empty()) return NoSuchOperation();
  const Timer* running = store_.Find<Timer>(timer.name);
  if (running == nullptr || (running->due_ns > now_ns_ && !QUORATE_BUG(consul_expiry_overtakes_renewal))) return {};
  store_.Erase<Timer>(timer.name);
  const std::string key = timer.name.substr(1);
  switch (const auto kind = static_cast<TimerKind>(timer.name[0])) {
    case TimerKind::kSession:
      return Run(Verb::kDelete, Session{key});
    case TimerKind::kToken:
      return Run(Verb::kDelete, Token{key});
    case TimerKind::kCheck:
    case TimerKind::kCriticalService:
      if (const Check* check = store_.Find<Check>(key)) ExpireCheck(kind, *check);
      break;
    case TimerKind::kStagedRestore:
      return Run(Verb::kDiscard, Note{key});
    case TimerKind::kLockDelay:
      break;
  }
  return {};
}

Status Transaction::Run(Verb verb, const TopicMark& mark) {
  if (verb == Verb::kRaiseIndex) {
    touched_.emplace();
    return RaiseIndex(mark.index);
  }
  if (verb != Verb::kClear) return NoSuchOperation();
  DeleteTree("");
#define QUORATE_DROP_ALL(Record) \
  for (const Record* record : ToVector(store_.All<Record>())) Remove(*record);
  QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_DROP_ALL)
#undef QUORATE_DROP_ALL
  return {};
}

Status Transaction::Run(const Operation& operation) {
  if (level_ < LevelNeededBy(operation.record)) return NoSuchOperation();  // As older members do.
  if (IsReadOnly(operation.verb)) return results_.Read(store_, operation);
  verb_ = operation.verb;
  const auto run = [&](auto record) { return record ? Run(operation.verb, *std::move(record)) : NoSuchOperation(); };
  switch (operation.record.kind) {
#define QUORATE_CASE(Record) \
  case Record::kKind:        \
    return run(Unpack<Record>(operation.record));
    QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_CASE)
    QUORATE_CASE(Timer)
    QUORATE_CASE(TopicMark)
#undef QUORATE_CASE
    default:
      return NoSuchOperation();
  }
}

Outcome Transaction::Run(const Operations& operations) {
  if (Outcome delayed = CheckLockDelays(operations); !delayed.failures.empty()) return delayed;
  for (const Operation& operation : operations) {
    if (!results_.full()) results_.FinishOperation(Run(operation));
  }
  Outcome outcome = std::move(results_).Take();
  if (!outcome.failures.empty()) {
    store_.Rollback();
    changes_.Clear();
    return outcome;
  }
  Strings topics;
  topics.reserve(touched_.size());
  while (!touched_.empty()) topics.push_back(std::move(touched_.extract(touched_.begin()).value()));
  if (!topics.empty()) used_index_ = index_;
  MarkChanged(store_, topics, index_);
  store_.Commit(std::move(topics));
  return outcome;
}

}  // namespace quorate::coord::consul
