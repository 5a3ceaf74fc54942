#include "server/services/cross_space_service.h"

#include <algorithm>
#include <utility>

#include "base/lifetime_guard.h"
#include "base/time_units.h"
#include "coord/space/errors.h"
#include "coord/txn/messages.h"
#include "frontend/etcd/common/node_method.h"
#include "frontend/etcd/services.h"
#include "monitor/metrics/exposition.h"
#include "server/services/cross_space_messages.h"
#include "server/services/response_size.h"
#include "server/services/space_messages.h"
#include "spaces/manager/space_manager.h"
#include "spaces/txn/transaction_manager.h"
#include "txn/sql/names.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kCrossSpaceTimeoutNs = 7 * kSecond;  // After this, the client should try another member.
constexpr std::uint64_t kSizeEstimateTimeoutNs = kSecond;
constexpr std::uint64_t kUnreservedBytesMax = 16 << 10;

// The state of one RPC, until it is answered.
struct CrossSpaceRpc {
  coord::RequestContext context;
  coord::Origin origin;
  NamedGroup own_space;
  bool bound_to_space = false;
  std::string certificate;
  bool is_from_gateway = false;
  std::uint64_t reserved_bytes = 0;
  NodeCallDispatcher::Done reply;
  std::vector<NamedGroup> spaces = {};  // The spaces that the request names.
  std::size_t resolved_count = 0;
  google::protobuf::RepeatedPtrField<v1::Part> parts = {};
  txn::Transaction transaction = {};  // Built from `parts`.
};

Result<txn::LedgerEntryId> ParseRecordName(const CrossSpaceRpc& call, const std::string& id, std::uint32_t attempt) {
  if (call.own_space.group != coord::kSystemGroup) {
    return Status::FailedPrecondition("quorate: a transaction of databases and several spaces is begun in default");
  }
  if (!txn::IdTimeMs(id) || attempt > txn::kAttemptsMax) {
    return Status::InvalidArgument("quorate: id and attempt are those that Begin has answered");
  }
  return txn::LedgerEntryId{id, std::max(attempt, 1u)};
}

}  // namespace

class CrossSpaceService::Impl {
 public:
  Impl(NodeCallDispatcher& calls, spaces::SpaceManager& manager, coord::SpaceProvider& spaces,
       spaces::TransactionManager& transactions, const frontend::etcd::Options& frontend_options)
      : manager_(manager),
        spaces_(spaces),
        transactions_(transactions),
        wiring_{manager.context().system_group.backend(), manager.context().node.executor, manager.context().random,
                frontend_options} {
    RegisterHandler(calls, NodeMethod::kRunTransaction, &Impl::Run);
    RegisterHandler(calls, NodeMethod::kPrepareTransaction, &Impl::Prepare);
    RegisterHandler(calls, NodeMethod::kFinishTransaction, &Impl::Finish);
    RegisterHandler(calls, NodeMethod::kListIntentLocks, &Impl::ListHeld);
  }
  const spaces::TransactionCounts& counts() const { return transactions_.counts(); }

 private:
  using Call = std::shared_ptr<CrossSpaceRpc>;

  template <class Request>
  void RegisterHandler(NodeCallDispatcher& calls, NodeMethod method, void (Impl::*handler)(Request&, const Call&)) {
    calls.RegisterRaw(method, [this, handler](NodeCall call, NodeCallDispatcher::Done done) {
      const coord::Space* row = manager_.context().table().Find(call.space);
      if (row == nullptr && call.space != coord::kSystemGroup) {
        done(coord::errors::SpaceDeleted());
        return;
      }
      Request request;
      if (!request.ParseFromString(call.request)) {
        done(frontend::etcd::MalformedRequest(request.GetTypeName()));
        return;
      }

      NamedGroup own_space{row == nullptr ? std::string(coord::kDefaultSpace) : row->name, call.space};
      (this->*handler)(request,
                       std::make_shared<CrossSpaceRpc>(CrossSpaceRpc{
                           std::move(call.context), std::move(call.origin), std::move(own_space), call.confined,
                           std::move(call.certificate), call.is_from_gateway, call.reserved_bytes, std::move(done)}));
    });
  }

  void Run(v1::RunRequest& request, const Call& call) {
    call->transaction = {request.id(), {}, request.revisions(), request.classic(), DeadlineOf(*call)};
    call->parts.Swap(request.mutable_parts());
    ParseParts(call, [this, call] { transactions_.Run(std::move(call->transaction), ReplyCallback(call)); });
  }

  void Prepare(v1::PrepareRequest& request, const Call& call) {
    const Result<txn::LedgerEntryId> record = ParseRecordName(*call, request.id(), request.attempt());
    if (!record.ok()) return call->reply(record.status());
    call->transaction.deadline_ns = DeadlineOf(*call);
    call->parts.Swap(request.mutable_parts());
    ParseParts(call, [this, call, record] {
      transactions_.Prepare(*record, std::move(call->transaction), ReplyCallback(call));
    });
  }

  void Finish(v1::FinishRequest& request, const Call& call) {
    const Result<txn::LedgerEntryId> record = ParseRecordName(*call, request.id(), request.attempt());
    if (!record.ok()) return call->reply(record.status());
    for (const std::string& name : request.spaces()) call->spaces.push_back({name, {}});
    Resolve(call, [this, call, record] {
      std::vector<GroupId> groups(call->spaces.size());
      std::ranges::transform(call->spaces, groups.begin(), &NamedGroup::group);
      transactions_.Finish(*record, std::move(groups), [call](const Result<txn::Outcome>& outcome) {
        if (!outcome.ok()) return call->reply(outcome.status());
        v1::FinishResponse response;
        response.set_outcome(static_cast<v1::Outcome>(*outcome));
        call->reply(NodeResponse{response.SerializeAsString()});
      });
    });
  }

  void ListHeld(v1::ListHeldRequest& /*request*/, const Call& call) {
    const bool all_spaces = call->own_space.group == coord::kSystemGroup;
    transactions_.List(all_spaces ? std::nullopt : std::optional(call->own_space.group),
                       [this, call, all_spaces](txn::PreparedParts held) {
                         const spaces::Nodes nodes = manager_.repairer().nodes();
                         v1::ListHeldResponse response;
                         for (txn::PreparedPart& part : held.parts) {
                           if (!all_spaces) part.spaces = {part.space};
                           v1::HeldPart& proto = *response.add_parts() = HeldPartToProto(part);
                           proto.set_asked(NameOfNode(nodes, part.coordinator));
                         }
                         for (const std::string& space : held.unreachable_spaces) response.add_unheard(space);
                         call->reply(NodeResponse{response.SerializeAsString()});
                       });
  }

  // Resolves the call's space names to groups, one at a time, and then runs `next`. On an error, it fails the call.
  void Resolve(const Call& call, std::function<void()> next) {
    if (call->spaces.empty() || call->spaces.size() > txn::kPartsMax) {
      return call->reply(
          Status::InvalidArgument("quorate: 1 to " + std::to_string(txn::kPartsMax) + " spaces take part"));
    }
    if (call->resolved_count == call->spaces.size()) return next();
    NamedGroup& space = call->spaces[call->resolved_count++];
    if (space.name.empty() || space.name == call->own_space.name) {
      space = call->own_space;
      return Resolve(call, std::move(next));
    }
    if (call->bound_to_space) {
      return call->reply(Status(StatusCode::kPermissionDenied,
                                "quorate: a call in the space " + call->own_space.name + " reaches no other"));
    }
    spaces_.Resolve(space.name, [this, call, &space, next = std::move(next)](const Result<GroupId>& group) mutable {
      if (!group.ok()) return call->reply(group.status());
      space.group = *group;
      Resolve(call, std::move(next));
    });
  }

  void ParseParts(const Call& call, std::function<void()> next) {
    for (const v1::Part& part : call->parts) call->spaces.push_back({part.space(), {}});
    Resolve(call, [this, call, next = std::move(next)]() mutable {
      std::vector<txn::Part>& parts = call->transaction.parts;
      call->transaction.origin = call->origin;
      parts.reserve(call->spaces.size());
      for (v1::Part& wire : call->parts) {
        Result<txn::Part> part = ParsePart(wire, call->spaces[parts.size()], wiring_.options.max_txn_operations);
        if (!part.ok()) return call->reply(part.status());
        part->credential = CredentialFor(*call, *part, wire.token());
        parts.push_back(*std::move(part));
      }
      AuthorizeParts(call, 0, std::move(next));
    });
  }

  frontend::etcd::AccessRules RulesOf(const txn::Part& part) const {
    const coord::Space* row = manager_.context().table().Find(part.group);
    const coord::SpaceAdmission admission = row == nullptr ? coord::SpaceAdmission::kAnyone : row->admission();
    return {wiring_.options.auth, {.admission = admission}, part.space, frontend::etcd::Rule::kKeys};
  }

  // Authorizes the parts from `index` on, and then runs `next`. The precheck and apply admit anyone to a space without
  // users, so the stricter rules are enforced first.
  void AuthorizeParts(const Call& call, std::size_t index, std::function<void()> next) {
    const std::vector<txn::Part>& parts = call->transaction.parts;
    const auto privilege_of = [&](const txn::Part& part) {
      return RulesOf(part).PrivilegeOf(part.credential, call->certificate);
    };
    while (index < parts.size() && privilege_of(parts[index]) == coord::Privilege::kUser) ++index;
    if (index == parts.size()) {
      return transactions_.Precheck(call->transaction,
                                    [this, call, next = std::move(next)](const Status& allowed) mutable {
                                      allowed.ok() ? ReserveResponseSpace(call, std::move(next)) : call->reply(allowed);
                                    });
    }

    const txn::Part& part = parts[index];
    const std::shared_ptr<coord::Backend> backend = spaces_.Find(part.group);
    const auto go_on = [this, call, index, backend, next = std::move(next)](const coord::AuthResult& result,
                                                                            bool is_root_of_default) {
      txn::Part& admitted = call->transaction.parts[index];
      if (is_root_of_default) admitted.credential = frontend::etcd::RootCredential();
      if (result.status.ok()) {
        AuthorizeParts(call, index + 1, next);
      } else {
        call->reply(RulesOf(admitted).Explain(result));
      }
    };
    frontend::etcd::AdmitOrAskDefault(*backend, {call->transaction.deadline_ns, part.credential}, privilege_of(part),
                                      LoginOfDefaultFor(part, call->parts[static_cast<int>(index)].token()),
                                      lifetime_.Guard(go_on));
  }

  // A part without a token of its own may have the token of the call as its credential.
  std::optional<frontend::etcd::LoginOfDefault> LoginOfDefaultFor(const txn::Part& part, const std::string& token) {
    if (!RulesOf(part).AdmitsRootOfDefault()) return std::nullopt;
    if (!token.empty()) return frontend::etcd::FindLoginOfDefault(&wiring_.backend, *tokens_, token);
    if (!std::holds_alternative<coord::TokenCredential>(part.credential)) return std::nullopt;
    return frontend::etcd::LoginOfDefault{&wiring_.backend, part.credential};
  }

  void ReserveResponseSpace(const Call& call, std::function<void()> next) {
    txn::Transaction& transaction = call->transaction;
    transaction.read_bytes = call->reserved_bytes;
    if (call->reserved_bytes != 0) return next();
    EstimateResponseBytes(spaces_, transaction.parts,
                          std::min(transaction.deadline_ns, manager_.context().now_ns() + kSizeEstimateTimeoutNs),
                          lifetime_.Guard([call, next = std::move(next)](const Result<std::uint64_t>& bytes) {
                            if (!bytes.ok()) return call->reply(bytes.status());
                            if (*bytes > kUnreservedBytesMax) {
                              call->reply(NodeResponse{.message = {}, .bytes_to_reserve = *bytes});
                            } else {
                              next();
                            }
                          }));
  }

  coord::Credential CredentialFor(const CrossSpaceRpc& call, const txn::Part& part, const std::string& token) {
    if (!token.empty()) {
      const auto [who, token_group] = tokens_->ShowAnywhere(token);
      return !token_group || token_group == part.group ? who : coord::InvalidToken();
    }
    if (part.group == call.own_space.group) return call.context.who;

    // A password takes precedence, so a caller who has logged in does not become the administrator in other spaces.
    const bool has_logged_in = !std::holds_alternative<coord::UserCredential>(call.context.who);
    if (has_logged_in && call.certificate == coord::kRootName) return {};
    return RulesOf(part).CredentialOf(call.certificate, call.is_from_gateway);
  }

  std::uint64_t DeadlineOf(const CrossSpaceRpc& call) const {
    const std::uint64_t latest = manager_.context().node.clock.MonotonicNs() + kCrossSpaceTimeoutNs;
    return call.context.deadline_ns == 0 ? latest : std::min(call.context.deadline_ns, latest);
  }

  spaces::TransactionManager::AnswerCallback ReplyCallback(const Call& call) {
    return [call, bytes_max = manager_.context().system_group.machine().answer_bytes_max()](
               Result<txn::TransactionResult> result) {
      if (!result.ok()) return call->reply(result.status());
      call->reply(ToNodeResponse(EncodeRunAnswer(*std::move(result), call->spaces, bytes_max)));
    };
  }

  spaces::SpaceManager& manager_;
  coord::SpaceProvider& spaces_;
  spaces::TransactionManager& transactions_;
  const frontend::etcd::Wiring wiring_;
  const std::unique_ptr<frontend::etcd::TokenProvider> tokens_ = frontend::etcd::MakeTokens(wiring_);
  LifetimeGuard lifetime_;
};

CrossSpaceService::CrossSpaceService(NodeCallDispatcher& calls, spaces::SpaceManager& manager,
                                     coord::SpaceProvider& spaces, spaces::TransactionManager& transactions,
                                     const frontend::etcd::Options& frontend_options)
    : impl_(std::make_unique<Impl>(calls, manager, spaces, transactions, frontend_options)) {}

CrossSpaceService::~CrossSpaceService() = default;

void CrossSpaceService::AddMetrics(Exposition* out) const {
  const spaces::TransactionCounts& counts = impl_->counts();
  out->Counters("quorate_transactions_across_total", "cross-space transactions that this member coordinated", "answer",
                {{"committed", counts.committed},
                 {"read_only", counts.read_only},
                 {"repeated", counts.repeated},
                 {"refused", counts.refused},
                 {"unknown", counts.unknown}});
  out->Counter("quorate_transactions_retries_total", "retries of cross-space transactions, mostly after conflicts",
               static_cast<double>(counts.retries));
  out->Counter("quorate_transactions_resolved_total",
               "prepared transaction parts that this member resolved in place of their coordinator",
               static_cast<double>(counts.resolved));
  out->Gauge("quorate_transactions_held", "transaction parts that lock keys in the spaces that this member leads",
             static_cast<double>(counts.lock_holders));
  out->Gauge("quorate_transactions_oldest_held_seconds",
             "age of the oldest transaction lock in the spaces that this member leads",
             static_cast<double>(counts.oldest_lock_ms) / 1e3);
}

}  // namespace quorate::server
