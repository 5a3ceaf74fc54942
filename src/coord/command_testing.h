// Generates random commands of every kind for the tests of coord/, and prints their outcomes. The commands use only a
// few keys, leases and names, so that they often affect each other.
#pragma once

#include <rapidcheck.h>

#include <cstdint>
#include <memory>
#include <sstream>
#include <string>
#include <variant>

#include "coord/command.h"
#include "coord/consul/operations.h"
#include "coord/machine_test_util.h"
#include "coord/space/rows.h"
#include "coord/txn/messages.h"

namespace quorate::coord {
namespace any {

inline std::string Key() {
  return std::string(1, *rc::gen::element('a', 'b', 'c', 'd', 'e'));
}
inline std::string End() {
  return *rc::gen::element<std::string>("", "", "c", "e", std::string("\0", 1));
}
inline std::int64_t LeaseNumber() {
  return *rc::gen::inRange<std::int64_t>(0, 5);
}
inline PutRequest Put() {
  PutRequest put = MachineHarness::MakePut(Key(), std::to_string(*rc::gen::inRange(0, 3)), LeaseNumber());
  put.prev_kv = *rc::gen::arbitrary<bool>();
  if (*rc::gen::inRange(0, 6) == 0) put.ignore_lease = true;
  if (*rc::gen::inRange(0, 6) == 0) {
    put.ignore_value = true;
    put.value = Bytes();
  }
  return put;
}
inline RequestOp Op(int depth);
inline TxnRequest Txn(int depth) {
  TxnRequest txn;
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) {
    Compare compare;
    compare.result = static_cast<Compare::Result>(*rc::gen::inRange(0, 4));
    compare.target = static_cast<Compare::Target>(*rc::gen::inRange(0, 5));
    compare.key = Key();
    compare.end = End();
    compare.number = *rc::gen::inRange(0, 10);
    compare.value = std::to_string(*rc::gen::inRange(0, 3));
    txn.compares.push_back(compare);
  }
  for (int i = *rc::gen::inRange(0, 4); i > 0; --i) txn.success.push_back(Op(depth));
  for (int i = *rc::gen::inRange(0, 3); i > 0; --i) txn.failure.push_back(Op(depth));
  return txn;
}
inline RequestOp Op(int depth) {
  switch (*rc::gen::inRange(0, depth > 0 ? 4 : 3)) {
    case 0:
      return Put();
    case 1:
      return DeleteRangeRequest{Key(), End(), *rc::gen::arbitrary<bool>()};
    case 2: {
      RangeRequest range;
      range.key = Key();
      range.end = End();
      range.revision = *rc::gen::element<Revision>(0, 0, 0, 3, 5, 100);
      return range;
    }
    default:
      return std::make_shared<const TxnRequest>(Txn(depth - 1));
  }
}
inline ReplicaId Member() {
  return ReplicaId(*rc::gen::inRange<std::uint64_t>(1, 5));
}
inline CommandBody ClusterBody() {
  switch (*rc::gen::inRange(0, 8)) {
    case 0:
      return RaiseFeatureLevel{*rc::gen::inRange<std::uint32_t>(2, kFeatureLevelMax + 1), {{Member(), Key(), {Key()}}}};
    case 1:
      return AddMember{Member(), {Key()}, *rc::gen::arbitrary<bool>()};
    case 2:
      return RemoveMember{Member()};
    case 3:
      return UpdateMember{Member(), {Key()}};
    case 4:
      return PromoteMember{Member()};
    case 5:
      return ReplaceMember{Member(), Member(), {Key()}};
    case 6:
      return BeginHistory{{kHistoryLevel, {{Member(), Key(), {Key()}}}}, *rc::gen::inRange<std::uint64_t>(0, 3), 100};
    default:
      return AlarmRequest{*rc::gen::inRange(0, 3) == 0, {Member(), AlarmType::kNoSpace}};
  }
}
inline SessionId SessionNumber() {
  return SessionId(*rc::gen::inRange<std::uint64_t>(1, 4));
}
inline CommandBody SessionBody() {
  switch (*rc::gen::inRange(0, 4)) {
    case 0:
    case 1:
      return OpenSessionRequest{SessionNumber(), *rc::gen::inRange<std::uint64_t>(0, 5'000)};
    case 2:
      return CloseSessionRequest{SessionNumber()};
    default:
      return RenewSessionsRequest{{SessionNumber(), SessionNumber()}};
  }
}
inline std::string Name() {
  return *rc::gen::element<std::string>("root", "root", "a");
}
inline CommandBody AuthBody() {
  switch (*rc::gen::inRange(0, 15)) {
    case 0:
      return AuthEnable{};
    case 1:
      return AuthDisable{};
    case 2:
    case 3:
      return AddUser{Name(), Key(), *rc::gen::inRange(0, 5) == 0};
    case 4:
    case 5:
      return GrantRole{Name(), Name()};
    case 6:
      return AddRole{Name()};
    case 7:
    case 8:
      return GrantPermission{Name(), {Permission::Type::kReadWrite, Key(), End()}};
    case 9:
      return RevokePermission{Name(), Key(), End()};
    case 10:
      return AssignToken{Name(), Key(), *rc::gen::inRange<std::uint64_t>(0, 5'000)};
    case 11:
      return ChangePassword{Name(), Key()};
    case 12:
      return RevokeRole{Name(), Name()};
    case 13:
      return DeleteRole{Name()};
    default:
      return *rc::gen::inRange(0, 2) == 0
                 ? CommandBody(RenewTokens{{LogIndex(*rc::gen::inRange<std::uint64_t>(1, 60))}})
             : *rc::gen::inRange(0, 2) == 0 ? CommandBody(DeleteUser{Name()})
                                            : CommandBody(ExpireTokens{});
  }
}
inline CommandBody LockBody() {
  const std::string lock = *rc::gen::element<std::string>("a", "b");
  const TicketRef name{lock, LeaseNumber(), 0, *rc::gen::inRange<std::uint64_t>(0, 3)};
  const auto mode = static_cast<LockMode>(*rc::gen::inRange(0, 4));
  switch (*rc::gen::inRange(0, 13)) {
    case 0:
      return RenewLock{name};
    case 1:
      return ReleaseLock{name};
    case 2:
      return BreakLock{lock, 0, "who", "why"};
    case 3:
      return AddGuard{lock, Key()};
    case 4:
      return RemoveGuard{lock, Key(), "who", "why"};
    case 5:
      return ExpireLockWaits{};
    case 6:
      return ResolveDeadlock{{*rc::gen::inRange<TicketId>(0, 12), *rc::gen::inRange<TicketId>(0, 12)}};
    case 7:
      return ReleasePartitions{name, {*rc::gen::inRange<Revision>(0, 20)}, *rc::gen::arbitrary<bool>(), 5};
    default:
      return AcquireLock{lock,         "owner",
                         name.session, name.call == 0 ? 3'000U : 0U,
                         name.call,    0,
                         mode,         mode >= LockMode::kSemaphore ? 2U : 0U,
                         false,        *rc::gen::element<std::uint64_t>(0, 1'000)};
  }
}
inline std::string ZnodePath() {
  return *rc::gen::element<std::string>("/", "/a", "/a/b", "/a/b/c", "/a-b", "/a/", "//a", "", "/zookeeper");
}
inline ZnodeOp ZnodeOperation() {
  const int type = *rc::gen::inRange(-6, 10);  // mostly creations
  return {.type = static_cast<ZnodeOp::Type>(type < 0 ? 1 : type),
          .path = ZnodePath(),
          .data = Key(),
          .version = *rc::gen::element(-1, -1, 0, 1),
          .acl = *rc::gen::element(Acl(), Acl{{AclEntry::kAll, {"digest", Name()}}}),
          .lifetime = static_cast<Lifetime>(*rc::gen::inRange(0, 5)),
          .sequential = *rc::gen::element(false, false, true),
          .limit = 3};
}
inline CommandBody ZnodeBody() {
  switch (*rc::gen::inRange(0, 8)) {
    case 0:
      return OpenZnodeSession{SessionNumber(), 3'000, "password"};
    case 1:
      return AttachZnodeSession{SessionNumber(), 2'000};
    case 2:
      return ReapZnodes{{ZnodePath(), ZnodePath()}};
    case 3:
      return SetZnodeConfig{Key()};
    case 4: {
      const ZnodeOp op = ZnodeOperation();
      const ImportedZnode node{op.path, op.data, false, op.acl, op.lifetime, 1, {.cversion = 2}};
      return ImportZnodes{
          *rc::gen::arbitrary<bool>(), {ZnodePath()}, {node}, {}, *rc::gen::element<Revision>(0, 30, 30)};
    }
    default:
      return WriteZnodes{{ZnodeOperation()}, {{{"digest", Name()}}}};
  }
}
inline CommandBody SpaceBody() {
  Space space;
  space.group = GroupId(*rc::gen::inRange(2, 4));
  space.version = *rc::gen::inRange(1, 3);
  space.name = Name();
  const std::vector<CommandBody> all{PutSpace{EncodeRow(space)}, EraseSpace{space.group, space.version},
                                     PutPolicy{EncodeRow(PlacementPolicy{space.version, 1, 1, {}, {}})},
                                     SetDesiredConfig{EncodeRow(DesiredConfig{space.version, {}})}};
  return all[*rc::gen::inRange(0, 4)];
}
inline consul::Operation ConsulOperation() {
  const int verb = *rc::gen::inRange(-12, 23);  // mostly kSet
  const std::string name = Name(), node = *rc::gen::element<std::string>("n", "n", "m");
  const std::vector<consul::PackedRecord> records{
      Pack(consul::Entry{Key(), Key(), 0, name}),
      Pack(consul::Node{node, name}),
      Pack(consul::Service{node, name, Name()}),
      Pack(consul::Session{.id = name, .node = node, .lock_delay_ns = 9, .ttl_ns = 9}),
      Pack(consul::Check{.node = node, .id = name, .service_id = Name(), .definition = {.ttl_ns = 9}}),
      Pack(consul::Timer{TimerName(consul::TimerKind::kSession, name)}),
      Pack(consul::TopicMark{})};
  return {static_cast<consul::Verb>(verb < 0 ? 1 : verb > 16 ? verb + 15 : verb), records[*rc::gen::inRange(0, 7)]};
}
inline CommandBody TransactionBody() {
  const cross_space::AttemptId attempt{NodeId(1), Incarnation(1), *rc::gen::inRange<std::uint64_t>(1, 3)};
  const auto mode = static_cast<cross_space::CommitMode>(*rc::gen::inRange(1, 6));
  const cross_space::Action action{static_cast<cross_space::Action::Type>(*rc::gen::element(4, 4, 4, 1, 2, 3, 5, 9)),
                                   static_cast<cross_space::Stage>(*rc::gen::element(2, 2, 3, 4, 9))};
  const int which = *rc::gen::inRange(0, 8);
  if (which == 7) return SetPrepareGate{1, *rc::gen::element<std::uint64_t>(0, 3'000)};
  if (which == 6) return ForgetOutcomes{attempt.number + 1};
  if (which >= 3) return ApplyPartActions{Encode(std::vector<cross_space::PartAction>{{attempt, action}})};
  return PreparePart{
      Encode(cross_space::AttemptSpec{attempt, mode, {GroupId(1)}, Key(), attempt.number, 0, which == 0}),
      std::make_shared<const TxnRequest>(Txn(1))};
}
inline Envelope Sender() {
  Envelope envelope;
  if (*rc::gen::inRange(0, 2) == 0) {
    envelope.principal = Name();
    envelope.auth_revision = *rc::gen::inRange<std::uint64_t>(1, 12);
  }
  if (*rc::gen::inRange(0, 3) != 0) return envelope;
  envelope.session = SessionNumber();
  envelope.sequence = *rc::gen::inRange<std::uint64_t>(0, 6);
  return envelope;
}
inline CommandBody Body() {
  if (*rc::gen::inRange(0, 30) == 29) return consul::EncodeOperations({ConsulOperation()});
  if (*rc::gen::inRange(0, 20) == 19) return SpaceBody();
  if (*rc::gen::inRange(0, 12) == 11) return TransactionBody();
  switch (*rc::gen::inRange(0, 29)) {
    case 28:
      return IncrementRequest{Key(), *rc::gen::inRange<std::int64_t>(-2, 3)};
    case 25:
    case 26:
    case 27:
      return ZnodeBody();
    case 21:
    case 22:
    case 23:
    case 24:
      return LockBody();
    case 16:
    case 17:
    case 18:
    case 19:
      return AuthBody();
    case 14:
    case 15:
      return SessionBody();
    case 0:
    case 1:
      return Put();
    case 2:
      return DeleteRangeRequest{Key(), End(), *rc::gen::arbitrary<bool>()};
    case 3:
    case 4:
    case 5:
      return Txn(2);
    case 6:
      return CompactRequest{*rc::gen::inRange<Revision>(0, 20)};
    case 7:
      return LeaseGrantRequest{LeaseNumber(), *rc::gen::inRange<std::int64_t>(0, 5)};
    case 8:
      return LeaseRevokeRequest{LeaseNumber()};
    case 9:
      return LeaseRenewRequest{LeaseNumber()};
    case 10:
      return ExpireRequest{{LeaseNumber(), LeaseNumber()}};
    case 11:
    case 12:
      return ClusterBody();
    case 13:
      return AdvanceTime{};
    default:
      return PublishMember{ReplicaId(*rc::gen::inRange<std::uint64_t>(1, 3)), Key(), {Key()}, {}};
  }
}

}  // namespace any

// Formats a command's outcome as text, so that tests can compare outcomes.
class OutcomePrinter {
 public:
  void operator()(const std::monostate&) { out_ << "refused"; }
  void operator()(const PutResponse& put) {
    out_ << "put ";
    if (put.prev_kv) Print(*put.prev_kv);
  }
  void operator()(const DeleteRangeResponse& erase) {
    out_ << "deleted " << erase.deleted << " ";
    for (const store::KeyValue& kv : erase.prev_kvs) Print(kv);
  }
  void operator()(const RangeResponse& range) {
    out_ << "range " << range.count << " ";
    for (const store::KeyValue& kv : range.kvs) Print(kv);
  }
  void operator()(const TxnResponse& txn) {
    out_ << (txn.succeeded ? "then (" : "else (");
    for (const ResponseOp& op : txn.responses) std::visit(*this, op);
    out_ << ")";
  }
  void operator()(const std::shared_ptr<const TxnResponse>& txn) { (*this)(*txn); }
  void operator()(const LeaseGrantResponse& grant) { out_ << "granted " << grant.ttl; }
  void operator()(const LeaseRenewResponse& renew) { out_ << "renewed " << renew.ttl; }
  void operator()(const MembersResponse& response) {
    for (const MemberInfo& member : response.members) {
      out_ << member.id.value << " " << member.name << (member.learner ? " learns; " : "; ");
    }
  }
  void operator()(const AlarmResponse& response) { out_ << "alarms " << response.alarms.size(); }
  void operator()(const TicketState& state) { out_ << "ticket " << state.ticket.id << " " << state.ticket.token; }
  void operator()(const LocksChanged& changed) { out_ << "changed " << changed.count; }
  void operator()(const ZnodesWritten& written) { out_ << "znodes " << static_cast<int>(written.code); }
  template <class Other>
  void operator()(const Other&) {
    out_ << "done";
  }
  std::string Text(const CommandOutcome& outcome) {
    out_ << outcome.status.message() << "|" << outcome.revision << "|";
    std::visit(*this, outcome.body);
    return out_.str();
  }

 private:
  void Print(const store::KeyValue& kv) {
    out_ << kv.key.view() << "=" << kv.value.view() << "/" << kv.create_revision << "/" << kv.mod_revision << "/"
         << kv.version << "/" << kv.lease << " ";
  }
  std::ostringstream out_;
};
inline std::string OutcomeToString(const CommandOutcome& outcome) {
  return OutcomePrinter().Text(outcome);
}

}  // namespace quorate::coord
