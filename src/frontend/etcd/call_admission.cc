#include "frontend/etcd/call_admission.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/codec.h"
#include "base/lifetime_guard.h"
#include "base/quantities.h"
#include "frontend/etcd/common/errors.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

enum class KeyField : std::uint8_t { kNone, kFirst, kNested, kTransaction };

struct MethodTraits {
  std::string_view operation;  // For example, "KV/Put".
  unsigned traits = 0;
  KeyField key = KeyField::kNone;
};

[[gnu::noinline]] std::vector<MethodTraits> MakeMethodTraits() {
  using enum requests::Trait;
  // A name that ends with a slash stands for a whole service. A method has the traits of all rows that name it.
  constexpr auto kRows = std::to_array<MethodTraits>({
      {"KV/Range, KV/RangeStream, KV/Put, KV/DeleteRange, Keys/, Lock/, Election/, Locks/", 0, KeyField::kFirst},
      {"Watch/Watch, Election/Proclaim, Election/Resign", 0, KeyField::kNested},
      {"KV/Txn", 0, KeyField::kTransaction},
      {"KV/Put, KV/DeleteRange, KV/Txn, Keys/, Lease/LeaseGrant, Lock/Lock, Election/Campaign, Election/Proclaim, "
       "Locks/Acquire, Locks/Hold, Locks/Guard, Locks/Unguard, Transactions/Begin, Transactions/Decide, "
       "Transactions/Run, Transactions/Prepare, Znodes/Import",
       kWrite},
      {"Lease/LeaseRevoke, Lock/Unlock, Election/Resign, Locks/Release, Locks/ReleasePartitions, Locks/Break, "
       "Transactions/Abort, "
       "Transactions/Finish, Transactions/Resolve, KV/Compact",
       kWrite | kUnlimited},
      {"Lease/LeaseKeepAlive, Locks/Renew, Locks/AwaitEnd, Locks/FollowPartitions, Cluster/, Maintenance/, Auth/, "
       "Spaces/, Backups/, Traffic/, "
       "Journal/, Health/, Credentials/",
       kUnlimited},
      {"Lock/Lock, Election/Campaign, Locks/Acquire, Locks/AwaitEnd, Traffic/Top, Traffic/Storage, Journal/", kWaits},
      {"Watch/Watch, Lease/LeaseKeepAlive, Election/Observe, Locks/Hold, Locks/FollowPartitions, Maintenance/Snapshot, "
       "Health/Watch, "
       "ServerReflection/",
       kWaits | kStream},
      {"Auth/Authenticate", kLogin},
      {"Auth/AuthEnable, Auth/AuthDisable, Auth/UserAdd, Auth/UserDelete, Auth/UserChangePassword, Auth/UserGrantRole, "
       "Auth/UserRevokeRole, Auth/RoleAdd, Auth/RoleDelete, Auth/RoleGrantPermission, Auth/RoleRevokePermission, "
       "Cluster/MemberAdd, Cluster/MemberRemove, Cluster/MemberUpdate, Cluster/MemberPromote, Cluster/MemberReplace, "
       "Cluster/FinishUpgrade, Maintenance/MoveLeader, Locks/Break, Locks/Guard, Locks/Unguard, Transactions/Resolve, "
       "Spaces/Create, Spaces/Update, Spaces/Delete, Spaces/Move, Spaces/SetPolicy, Spaces/PromoteStandby, "
       "Backups/Plant, Traffic/SetLimit, Traffic/SetLogLevel, Traffic/Disconnect, Credentials/Create, "
       "Credentials/Revoke",
       kAdminChange},
      {"Traffic/Disconnect", kDisconnect},
  });
  std::vector<MethodTraits> all;
  for (const RpcMethod& method : RpcMethods()) all.push_back({method.path.substr(method.path.rfind('.') + 1)});
  for (const MethodTraits& row : kRows) {
    for (const std::string_view name : SplitList(row.operation)) {
      bool exists = false;
      for (MethodTraits& method : all) {
        if (name.ends_with('/') ? !method.operation.starts_with(name) : method.operation != name) continue;
        exists = true;
        method.traits |= row.traits;
        method.key = std::max(method.key, row.key);
      }
      CHECK(exists) << name;
    }
  }
  return all;
}

const MethodTraits& TraitsOf(const RpcMethod& method) {
  // The table is never destroyed, because worker threads may still use it while the process exits.
  static const std::vector<MethodTraits>& all = *new std::vector(MakeMethodTraits());
  return all[IndexOf(method)];
}

// Returns the next length-delimited field of a protobuf message whose number is at least `first` and at most `last`.
std::string_view NextField(Reader& in, std::uint64_t first, std::uint64_t last) {
  constexpr std::uint64_t kVarint = 0, kLengthDelimited = 2;
  while (in.ok() && !in.AtEnd()) {
    const std::uint64_t tag = in.GetVarint();
    const std::uint64_t number = tag >> 3, wire_type = tag & 7;
    if (wire_type == kVarint) {
      in.GetVarint();
      continue;
    }
    if (wire_type != kLengthDelimited) break;
    const std::string_view field = in.GetBytes();
    if (number >= first && number <= last) return field;
  }
  return {};
}

std::string_view PeekField(std::string_view message, std::uint64_t first, std::uint64_t last) {
  Reader in(message);
  return NextField(in, first, last);
}

// Returns false for anything unexpected, so that no write can pass for a read.
bool IsReadOnlyTransaction(std::string_view message) {
  constexpr std::uint64_t kCompareTag = 0x0a, kSuccessTag = 0x12, kFailureTag = 0x1a, kRangeTag = 0x0a;
  for (Reader in(message); !in.AtEnd();) {
    const std::uint64_t tag = in.GetVarint();
    Reader operation(in.GetBytes());
    if (!in.ok() || (tag != kCompareTag && tag != kSuccessTag && tag != kFailureTag)) return false;
    if (tag == kCompareTag) continue;

    const bool is_range = operation.GetVarint() == kRangeTag;
    operation.GetBytes();
    if (!is_range || !operation.Done()) return false;
  }
  return true;
}

// `etcdctl endpoint health` reads the key "health". Kubernetes reads it below its own prefix.
bool IsHealthCheck(std::string_view range) {
  const std::string_view key = PeekField(range, 1, 1);
  return (key == "health" || key.ends_with("/health")) && PeekField(range, 2, 2).empty();
}

std::string_view PeekKey(KeyField where, std::string_view message) {
  const std::string_view first = PeekField(message, 1, 1);
  if (where == KeyField::kFirst) return first;
  if (where == KeyField::kNested) return PeekField(first, 1, 1);
  if (!first.empty()) return PeekField(first, 3, 3);  // The key of the first compare.
  const std::string_view operation = PeekField(PeekField(message, 2, 3), 1, 3);
  return PeekField(operation, 1, 1);
}

// Returns the fields of an administrative request as text, without passwords and data.
std::string TargetOf(const RpcMethod& method, std::string_view encoded) {
  using google::protobuf::FieldDescriptor;
  std::string name(method.path.substr(1));
  name[name.find('/')] = '.';
  const auto* descriptor = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  CHECK(descriptor != nullptr) << name;
  const std::unique_ptr<google::protobuf::Message> message(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(descriptor->input_type())->New());
  if (!message->ParseFromArray(encoded.data(), static_cast<int>(encoded.size()))) return {};
  message->DiscardUnknownFields();
  std::vector<const FieldDescriptor*> fields;
  message->GetReflection()->ListFields(*message, &fields);
  for (const FieldDescriptor* field : fields) {
    const bool is_key = field->name() == "key" || field->name() == "range_end" || field->name() == "prefix";
    const bool is_data = field->type() == FieldDescriptor::TYPE_BYTES && !is_key;
    if (is_data || field->lowercase_name().ends_with("password"))
      message->GetReflection()->ClearField(message.get(), field);
  }
  std::string text = message->ShortDebugString();
  std::ranges::replace(text, '"', '\'');
  return text;
}

// `Handler` is a UnaryHandler, or a pointer to the handler of a stream.
template <class Handler>
class AdmissionHandler final : public net::CallHandler {
 public:
  template <class... Arguments>
  AdmissionHandler(const RpcMethod& method, net::ServerCall& call, Arguments&&... handler_arguments)
      : method_(method),
        call_(call),
        request_(*call.request()),
        handler_(std::forward<Arguments>(handler_arguments)...) {}

  void OnMessage(std::string_view message) override {
    if (std::exchange(has_message_, true)) {
      request_.CountMessage();
    } else {
      Admit(message);
    }
    if (held_ == nullptr) {
      handler().OnMessage(message);
    } else if (held_->later_bytes > kLaterBytesMax) {
      FinishCall(call_, TooManyRequests());
    } else {
      if (!held_->messages.empty()) held_->later_bytes += sizeof(std::string) + message.size();
      held_->messages.emplace_back(message);
    }
  }
  void OnHalfClose() override {
    if (held_ == nullptr) {
      handler().OnHalfClose();
    } else {
      held_->half_closed = true;
    }
  }
  void OnWritable() override { handler().OnWritable(); }
  void OnDone() override {
    if (held_ != nullptr) held_->lifetime.End();
    handler().OnDone();
  }

 private:
  static constexpr std::size_t kLaterBytesMax = 256 << 10;
  static constexpr std::array<std::string_view, 4> kTransactionEnds = {"Transactions/Decide", "Transactions/Abort",
                                                                       "Transactions/Finish", "Transactions/Resolve"};

  struct HeldInput {
    std::vector<std::string> messages;
    std::size_t later_bytes = 0;  // The admission queue accounts only for the first message.
    bool half_closed = false;
    LifetimeGuard lifetime;
  };

  auto& handler() {
    if constexpr (std::is_same_v<Handler, UnaryHandler>) {
      return handler_;
    } else {
      return *handler_;
    }
  }

  void Admit(std::string_view message) {
    const MethodTraits& traits = TraitsOf(method_);
    const bool continues_upload = traits.operation == "Backups/Plant" && PeekField(message, 1, 1).empty();
    if (!continues_upload) request_.traits = traits.traits;
    if (traits.key != KeyField::kNone) request_.SetKey(PeekKey(traits.key, message));
    if (traits.key == KeyField::kTransaction && IsReadOnlyTransaction(message)) request_.traits &= ~requests::kWrite;
    if (request_.key().ends_with("health") && traits.operation == "KV/Range" && IsHealthCheck(message))
      request_.traits |= requests::kProbe;
    if (request_.Has(requests::kLogin))
      request_.log_details().target = PeekField(message, 1, 1).substr(0, requests::kKeyBytesMax);
    if (request_.Has(requests::kAdminChange)) request_.log_details().target = TargetOf(method_, message);

    const bool admitted = request_.Admit();
    if (admitted && !MustAwaitTurn()) {
      TakeTurn();
      return;
    }
    held_ = std::make_unique<HeldInput>();
    if (admitted) {
      OnAdmission(true);
    } else {
      request_.on_admission = held_->lifetime.Guard([this](bool is_admitted) { OnAdmission(is_admitted); });
    }
  }

  // KvService waits for a write's turn itself, so that it can find out the size of the response meanwhile. The end of a
  // transaction with databases does not wait, because an earlier write may be waiting for that transaction's locks.
  bool MustAwaitTurn() const {
    if (!request_.Has(requests::kWrite) || !request_.active() || request_.has_turn()) return false;
    return !request_.operation.starts_with("KV/") && std::ranges::count(kTransactionEnds, request_.operation) == 0;
  }

  // Some calls write through an inner call, which may be authorized and proposed in a later turn of the event loop.
  void TakeTurn() {
    if (!request_.Has(requests::kWrite) || !request_.active()) return;
    const std::string_view name = request_.operation;
    const bool proposes_later =
        name == "Election/Resign" || name == "Election/Proclaim" || (name == "Lock/Unlock" && !request_.caller.empty());
    if (proposes_later) {
      request_.KeepPlace();
    } else {
      request_.OnProposed();  // The later writes go on only after the present task has ended.
    }
  }

  void OnAdmission(bool admitted) {
    const auto proceed = [this] {
      TakeTurn();
      Resume();
    };
    if (!admitted) {
      held_->messages.clear();
      call_.Finish(TooManyRequests());
    } else if (MustAwaitTurn()) {
      request_.AwaitTurn(held_->lifetime.Guard(proceed));
    } else {
      proceed();
    }
  }

  void Resume() {
    const std::unique_ptr<HeldInput> held = std::move(held_);
    for (const std::string& message : held->messages) handler().OnMessage(message);
    if (held->half_closed) handler().OnHalfClose();
  }

  const RpcMethod& method_;
  net::ServerCall& call_;
  requests::Request& request_;
  Handler handler_;
  std::unique_ptr<HeldInput> held_;  // Set while the call waits, and after it was refused.
  bool has_message_ = false;
};

}  // namespace

void DescribeCall(const RpcMethod& method, const Options& options, net::ServerCall& call) {
  requests::Request* const request = call.request();
  if (request == nullptr) return;
  const MethodTraits& traits = TraitsOf(method);
  // A call counts as a change only once it is authorized. Otherwise anyone could use up the budget of those log lines.
  request->Describe(requests::Protocol::kEtcd, traits.operation, traits.traits & ~requests::kAdminChange,
                    options.requests);
  request->CountAs(IndexOf(method));
}

std::unique_ptr<net::CallHandler> OpenWithAdmission(Services& services, const RpcMethod& method, net::ServerCall& call,
                                                    std::shared_ptr<CallAuth> caller) {
  const bool is_internal = call.request() == nullptr;
  if (const auto* unary = std::get_if<UnaryMethod>(&method.handler)) {
    if (is_internal) return std::make_unique<UnaryHandler>(services, *unary, call, std::move(caller));
    return std::make_unique<AdmissionHandler<UnaryHandler>>(method, call, services, *unary, call, std::move(caller));
  }

  std::unique_ptr<net::CallHandler> stream = std::get<StreamMethod>(method.handler)(services, call, caller);
  if (is_internal) return stream;
  return std::make_unique<AdmissionHandler<std::unique_ptr<net::CallHandler>>>(method, call, std::move(stream));
}

}  // namespace quorate::frontend::etcd
