#include "coord/changes/describe_command.h"

#include <algorithm>

#include "base/hex.h"
#include "coord/command.h"
#include "coord/space/rows.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

class CommandDescriber {
 public:
  CommandDescriber(const ResponseBody& response, bool is_forced, ChangeList* changes)
      : response_(response), is_forced_(is_forced), changes_(*changes) {}

  template <class Body>
  void operator()(const Body&) {}

  void operator()(const PutRequest& put) { AddPut(put.key); }
  void operator()(const IncrementRequest& increment) { AddPut(increment.key); }
  void operator()(const DeleteRangeRequest& erase) { AddDeletion(erase, std::get<DeleteRangeResponse>(response_)); }
  void operator()(const TxnRequest& txn) { AddTransaction(txn, std::get<TxnResponse>(response_)); }
  void operator()(const CompactRequest& compact) {
    Add("history", "compact", "", "to revision " + std::to_string(compact.revision));
  }

  void operator()(const AuthEnable&) { Add("auth", "enable", ""); }
  void operator()(const AuthDisable&) { Add("auth", "disable", ""); }
  void operator()(const AddUser& user) { Add("user", "create", user.name); }
  void operator()(const DeleteUser& user) { Add("user", "delete", user.name); }
  void operator()(const ChangePassword& user) { Add("user", "set-password", user.name); }
  void operator()(const GrantRole& grant) { Add("user", "grant", grant.user, "role " + grant.role); }
  void operator()(const RevokeRole& revoke) { Add("user", "revoke", revoke.user, "role " + revoke.role); }
  void operator()(const AddRole& role) { Add("role", "create", role.name); }
  void operator()(const DeleteRole& role) { Add("role", "delete", role.name); }
  void operator()(const GrantPermission& grant) {
    const Permission& permission = grant.permission;
    std::string access = permission.type == Permission::Type::kWrite ? "" : "read";
    if (permission.type != Permission::Type::kRead) access += "write";
    Add("role", "grant", grant.role, access + " " + RangeText(permission.key, permission.end));
  }
  void operator()(const RevokePermission& revoke) {
    Add("role", "revoke", revoke.role, RangeText(revoke.key, revoke.end));
  }

  void operator()(const AddMember& member) { AddMemberChange("create", member.id, member.peer_urls); }
  void operator()(const RemoveMember& member) { AddMemberChange("delete", member.id); }
  void operator()(const UpdateMember& member) { AddMemberChange("update", member.id, member.peer_urls); }
  void operator()(const PromoteMember& member) { AddMemberChange("promote", member.id); }
  void operator()(const ReplaceMember& member) {
    AddMemberChange("delete", member.old_id);
    AddMemberChange("create", member.id, member.peer_urls);
  }
  void operator()(const RaiseFeatureLevel& raise) { Add("feature-level", "raise", std::to_string(raise.level)); }
  void operator()(const BeginHistory& begin) { (*this)(begin.raise); }
  void operator()(const AlarmRequest& request) {
    for (const Alarm& alarm : std::get<AlarmResponse>(response_).alarms)
      Add("alarm", request.activate ? "raise" : "disarm", alarm.type == AlarmType::kNoSpace ? "NOSPACE" : "CORRUPT");
  }

  void operator()(const BreakLock& request) { AddLockChange("lock", "break", request.lock, request.reason); }
  void operator()(const AddGuard& guard) { AddLockChange("guard", "create", guard.prefix, "lock " + guard.lock); }
  void operator()(const RemoveGuard& guard) { AddLockChange("guard", "delete", guard.prefix, "lock " + guard.lock); }

  void operator()(const SetZnodeConfig&) {
    if (std::get<ZnodesChanged>(response_).count != 0) Add(kZnodeKind, "put", std::string(kConfigZnode));
  }
  void operator()(const ImportZnodes& step) {
    if (!step.is_first_step && step.final_zxid == 0 && step.put.empty() && step.erase.empty()) return;
    changes_.Add(
        {.kind = kZnodeKind, .operation = "import", .key = "/", .end = SubtreeEnd("/"), .count = std::ssize(step.put)});
  }

  void operator()(const PutPolicy&) { Add("cluster-settings", "update", ""); }
  void operator()(const PutSpace& put) {
    const Space space = DecodeSpaceRow(put.row).value_or(Space());
    const char* operation = space.phase >= Space::Phase::kDeleting ? "delete" : "update";
    if (space.version == 1) operation = space.phase == Space::Phase::kRestoring ? "restore" : "create";
    Add("space", operation, space.name);
  }

 private:
  static std::string RangeText(const std::string& key, const std::string& end) {
    return end.empty() ? key : "[" + key + ", " + end + ")";
  }

  void Add(const char* kind, const char* operation, const std::string& name, const std::string& detail = {}) {
    changes_.Add({kind, operation, name, detail});
  }

  void AddMemberChange(const char* operation, ReplicaId member, const std::vector<std::string>& urls = {}) {
    Add("member", operation, Hex(member.value), urls.empty() ? "" : urls.front());
  }

  void AddLockChange(const char* kind, const char* operation, const std::string& name, const std::string& detail) {
    if (std::get<LocksChanged>(response_).count != 0) Add(kind, operation, name, detail);
  }

  void AddPut(const std::string& key) {
    if (changes_.wants_all_writes() || is_forced_) changes_.Add({kKeyKind, "put", key});
  }

  void AddDeletion(const DeleteRangeRequest& erase, const DeleteRangeResponse& response) {
    if (response.deleted == 0) return;
    changes_.Add(
        {.kind = kKeyKind, .operation = "delete", .key = erase.key, .end = erase.end, .count = response.deleted});
  }

  void AddTransaction(const TxnRequest& txn, const TxnResponse& response) {
    const std::vector<RequestOp>& branch = response.succeeded ? txn.success : txn.failure;
    for (std::size_t i = 0; i < std::min(branch.size(), response.responses.size()); ++i) {
      const ResponseOp& result = response.responses[i];
      if (branch[i].index() != result.index()) continue;
      if (const auto* put = std::get_if<PutRequest>(&branch[i])) {
        (*this)(*put);
      } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&branch[i])) {
        AddDeletion(*erase, std::get<DeleteRangeResponse>(result));
      } else if (const auto* nested = std::get_if<std::shared_ptr<const TxnRequest>>(&branch[i])) {
        AddTransaction(**nested, *std::get<std::shared_ptr<const TxnResponse>>(result));
      }
    }
  }

  const ResponseBody& response_;
  const bool is_forced_;
  ChangeList& changes_;
};

}  // namespace

void DescribeCommand(const Command& command, const CommandOutcome& outcome, ChangeList* changes) {
  std::visit(CommandDescriber(outcome.body, command.envelope.force.has_value(), changes), command.body);
}

}  // namespace quorate::coord
