// gRPC's framing, the requests that become commands, and calls of every method. The first byte says what the rest is.
#include "base/codec.h"
#include "coord/command.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/fence_metadata.h"
#include "frontend/etcd/kv/convert.h"
#include "fuzz/frontend.h"
#include "net/http/grpc.h"
#include "quorate/locks.pb.h"

namespace quorate::fuzz {
namespace {

enum Kind : char { kFraming, kText, kTimeout, kRange, kPut, kDelete, kTxn, kCall, kKinds };
enum Caller : std::uint8_t { kNobody, kAnn, kRoot, kCallers };
constexpr std::size_t kMessageMax = 1000;

// The first byte of the rest: how many bytes arrive at a time.
void ReadFrames(std::string_view input) {
  if (input.empty()) return;
  const std::size_t piece = static_cast<unsigned char>(input[0]) + 1u;
  net::MessageReader reader;
  for (input.remove_prefix(1); !input.empty();) {
    const std::string_view part = input.substr(0, piece);
    input.remove_prefix(part.size());
    const Status status = reader.Feed(part, kMessageMax, [](std::string_view message) {
      CHECK(message.size() <= kMessageMax);
      return true;
    });
    if (!status.ok()) return;
    CHECK(reader.buffered() <= kMessageMax + net::kMessagePrefixBytes) << reader.buffered();
  }
}

// What a client says becomes a command that every member reads as it was meant.
template <class Wire>
void ReadRequest(std::string_view input) {
  Wire wire;
  if (!wire.ParseFromArray(input.data(), static_cast<int>(input.size()))) return;
  auto request = frontend::etcd::FromWire(&wire);
  if constexpr (!std::is_same_v<decltype(request), coord::RangeRequest>) {
    const Bytes encoded(coord::EncodeCommand({{}, std::move(request)}));
    const Result<coord::Command> command = coord::DecodeCommand(encoded);
    if (command.ok()) CHECK(coord::EncodeCommand(*command) == encoded.view());
  }
}

class Call final : public net::ServerCall {
 public:
  explicit Call(std::uint8_t caller, std::string_view fences = {}) : caller_(caller), fences_(fences) {}
  void Send(std::string) override { CHECK(!finished_) << "a message after the trailers"; }
  void Finish(const Status&) override { CHECK(!std::exchange(finished_, true)) << "two ends"; }
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::optional<std::string> metadata(std::string_view name) const override {
    if (name.starts_with("quorate-") && !fences_.empty()) return std::string(fences_);
    if (name != "token" || caller_ == kNobody) return std::nullopt;
    return std::string(caller_ == kRoot ? Frontend::kRootToken : Frontend::kAnnToken);
  }
  std::uint64_t deadline_ns() const override { return 0; }
  std::string peer() const override { return "fuzz"; }
  bool finished() const { return finished_; }

 private:
  const std::uint8_t caller_;
  const std::string_view fences_;
  bool finished_ = false;
};

void ReadFences(std::string_view text) {
  coord::Envelope envelope;
  const Status read = frontend::etcd::ReadFences(Call(kNobody, text), &envelope);
  CHECK(!read.ok() || envelope.fences.empty() == text.empty()) << "a fence was passed over";
}

// Who calls, the number of the method, and the messages with their lengths; the last one ends what the client says.
void ServeCall(std::string_view input) {
  static const std::vector<std::string> methods = frontend::etcd::EtcdFrontend::Methods();
  Reader r(input);
  Call call(r.Get8() % kCallers);
  const std::string& path = methods[r.Get8() % methods.size()];
  if (!r.ok()) return;
  Frontend cluster;
  const std::unique_ptr<net::CallHandler> handler = cluster.etcd().Open(path, call);
  CHECK(handler != nullptr) << path;
  while (!r.AtEnd() && !call.finished()) {
    const std::string_view message = r.GetBytes();
    if (r.ok()) handler->OnMessage(message);
    cluster.RunReady();
  }
  if (!call.finished()) handler->OnHalfClose();
  cluster.AdvanceTime(3'000'000'000);
  handler->OnDone();
  cluster.RunReady();
}

// One call of the method whose path ends so.
std::string CallSeed(Caller caller, std::string_view method,
                     const std::vector<const google::protobuf::MessageLite*>& messages) {
  const std::vector<std::string> methods = frontend::etcd::EtcdFrontend::Methods();
  const auto found =
      std::find_if(methods.begin(), methods.end(), [&](const std::string& path) { return path.ends_with(method); });
  Writer w;
  w.Put8(kCall);
  w.Put8(caller);
  w.Put8(static_cast<std::uint8_t>(found - methods.begin()));
  for (const google::protobuf::MessageLite* message : messages) w.PutBytes(message->SerializeAsString());
  return std::move(w).Take();
}

// What a method takes can be empty; most have something else to say then.
void AddCalls(std::vector<std::string>* seeds) {
  const std::vector<std::string> methods = frontend::etcd::EtcdFrontend::Methods();
  const etcdserverpb::StatusRequest empty;
  for (const std::string& method : methods) seeds->push_back(CallSeed(kRoot, method, {&empty}));
  etcdserverpb::WatchRequest create, cancel;
  create.mutable_create_request()->set_key("a/");
  create.mutable_create_request()->set_range_end("a0");
  create.mutable_create_request()->set_start_revision(1);
  cancel.mutable_cancel_request()->set_watch_id(0);
  seeds->push_back(CallSeed(kAnn, "Watch/Watch", {&create, &create, &cancel}));
  etcdserverpb::LeaseKeepAliveRequest alive;
  alive.set_id(Frontend::kLease);
  seeds->push_back(CallSeed(kRoot, "LeaseKeepAlive", {&alive, &alive}));
  etcdserverpb::AuthenticateRequest show;
  show.set_name("ann");
  show.set_password("annpw");
  seeds->push_back(CallSeed(kNobody, "Authenticate", {&show}));
  etcdserverpb::AuthUserAddRequest add;
  add.set_name("bob");
  add.set_password("bobpw");
  seeds->push_back(CallSeed(kRoot, "UserAdd", {&add}));
  etcdserverpb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("anns");
  grant.mutable_perm()->set_key("b");
  seeds->push_back(CallSeed(kRoot, "RoleGrantPermission", {&grant}));
  v1::AcquireRequest acquire;
  acquire.set_name("a/lock");
  acquire.set_ttl_ms(1'000);
  seeds->push_back(CallSeed(kAnn, "Locks/Hold", {&acquire}));
  acquire.clear_ttl_ms();
  acquire.set_session(Frontend::kLease);
  acquire.set_call(1);
  seeds->push_back(CallSeed(kRoot, "Locks/Acquire", {&acquire}));
  acquire.set_mode(v1::PARTITIONED);
  acquire.set_places(3);
  seeds->push_back(CallSeed(kRoot, "Locks/Acquire", {&acquire}));
}

}  // namespace

std::vector<std::string> Seeds() {
  etcdserverpb::RangeRequest range;
  range.set_key("a");
  range.set_range_end("b");
  range.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  put.set_value("value");
  put.set_lease(7);
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key("a");
  remove.set_prev_kv(true);
  etcdserverpb::TxnRequest txn;
  auto& compare = *txn.add_compare();
  compare.set_key("a");
  compare.set_target(etcdserverpb::Compare::VALUE);
  compare.set_value("value");
  *txn.add_success()->mutable_request_put() = put;
  *txn.add_success()->mutable_request_range() = range;
  *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_delete_range() = remove;
  const std::string frame = net::MessagePrefix(5) + "hello";
  std::vector<std::string> seeds{char{kFraming} + ("\x03" + frame + frame), char{kText} + std::string("50%25 %zz \n"),
                                 char{kTimeout} + std::string("100m"),      char{kRange} + range.SerializeAsString(),
                                 char{kPut} + put.SerializeAsString(),      char{kDelete} + remove.SerializeAsString(),
                                 char{kTxn} + txn.SerializeAsString()};
  seeds.push_back(char{kText} + std::string("a%2Cb=3, 4"));
  AddCalls(&seeds);
  seeds.push_back(CallSeed(kAnn, "KV/Txn", {&txn}));
  seeds.push_back(CallSeed(kAnn, "KV/Range", {&range}));
  seeds.push_back(CallSeed(kRoot, "KV/DeleteRange", {&remove}));
  return seeds;
}

void Run(std::string_view input) {
  if (input.empty()) return;
  const std::string_view rest = input.substr(1);
  switch (static_cast<unsigned char>(input[0]) % kKinds) {
    case kFraming:
      return ReadFrames(rest);
    case kText:
      ReadFences(rest);
      static_cast<void>(net::PercentDecode(rest));
      CHECK(net::PercentDecode(net::PercentEncode(rest)) == rest);
      return;
    case kTimeout:
      if (const auto nanoseconds = net::ParseTimeout(rest)) {
        CHECK(net::ParseTimeout(net::FormatTimeout(*nanoseconds)).has_value());
      }
      static_cast<void>(net::ParseStatusCode(rest));
      return;
    case kRange:
      return ReadRequest<etcdserverpb::RangeRequest>(rest);
    case kPut:
      return ReadRequest<etcdserverpb::PutRequest>(rest);
    case kDelete:
      return ReadRequest<etcdserverpb::DeleteRangeRequest>(rest);
    case kTxn:
      return ReadRequest<etcdserverpb::TxnRequest>(rest);
    default:
      return ServeCall(rest);
  }
}

}  // namespace quorate::fuzz
