// What is asked over plain HTTP: a byte for who asks ("r": root, "a": ann, "n": nobody), a path, a line end, and the
// body, if any. Requests below /v3/ also meet a service that checks how the JSON gateway read them.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include "etcd/rpc.pb.h"
#include "etcd/v3election.pb.h"
#include "etcd/v3lock.pb.h"
#include "frontend/etcd/gateway.h"
#include "frontend/json/reader.h"
#include "frontend/json/writer.h"
#include "fuzz/frontend.h"

namespace quorate::fuzz {
namespace {

using google::protobuf::Message;

struct LaterExecutor final : env::Executor {
  void Post(std::function<void()> task) override { task(); }
  env::TimerId After(std::uint64_t, std::function<void()>) override { return ++timers; }
  void Cancel(env::TimerId) override {}
  env::TimerId timers = 0;
};

class Exchange final : public net::HttpExchange {
 public:
  void Respond(net::HttpResponse) override { End(); }
  void Begin(const net::HttpResponse&) override { CHECK(!std::exchange(begun_, true)); }
  void Write(std::string) override { CHECK(begun_ && !ended_); }
  void End() override { CHECK(!std::exchange(ended_, true)) << "two answers"; }
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::string peer() const override { return "fuzz"; }
  bool answered() const { return begun_ || ended_; }

 private:
  bool begun_ = false;
  bool ended_ = false;
};

// The request as the gateway reads it, and as it would write and read it again.
void CheckMessage(const Message& prototype, std::string_view encoded) {
  const std::unique_ptr<Message> message(prototype.New()), again(prototype.New());
  CHECK(message->ParseFromArray(encoded.data(), static_cast<int>(encoded.size()))) << "it made what gRPC refuses";
  std::string text, error;
  frontend::json::AppendMessage(*message, &text);
  frontend::json::Document document{text, {}};
  CHECK(frontend::json::ScanWhole(&document, &error)) << error << ": " << text;
  CHECK(frontend::json::ReadMessage(document, again.get(), &error)) << error << ": " << text;
  CHECK(again->SerializeAsString() == message->SerializeAsString()) << text;
}

// Answers each request with an empty message.
class Answer final : public net::CallHandler {
 public:
  Answer(net::ServerCall& call, const google::protobuf::MethodDescriptor* method) : call_(call), method_(method) {}
  void OnMessage(std::string_view message) override {
    CheckMessage(*google::protobuf::MessageFactory::generated_factory()->GetPrototype(method_->input_type()), message);
    if (!std::exchange(answered_, true) || method_->server_streaming()) call_.Send("");
  }
  void OnHalfClose() override { call_.Finish(answered_ ? Status::Ok() : Status::InvalidArgument("nothing")); }
  void OnDone() override {}

 private:
  net::ServerCall& call_;
  const google::protobuf::MethodDescriptor* method_;
  bool answered_ = false;
};

std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) {
  std::string name(path.substr(1));
  std::replace(name.begin(), name.end(), '/', '.');
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  CHECK(method != nullptr) << name;
  static_cast<void>(call.metadata("token"));
  return std::make_unique<Answer>(call, method);
}

// The real service, and time enough for what it puts off.
void Ask(net::HttpRequest request) {
  Frontend cluster;
  Exchange exchange;
  const std::unique_ptr<net::HttpHandler> handler = cluster.etcd().OpenHttp(request, exchange);
  if (handler == nullptr && !exchange.answered()) {
    cluster.etcd().Handle(request, [&exchange](net::HttpResponse response) { exchange.Respond(std::move(response)); });
  }
  cluster.AdvanceTime(3'000'000'000);
  if (handler != nullptr) handler->OnDone();
  cluster.RunReady();
}

// As the gateway understands it.
void Read(net::HttpRequest request) {
  static LaterExecutor executor;
  static frontend::etcd::Gateway gateway(executor, Open);
  Exchange exchange;
  const std::unique_ptr<net::HttpHandler> handler = gateway.OpenHttp(request, exchange);
  if (handler != nullptr) handler->OnDone();
}

}  // namespace

std::vector<std::string> Seeds() {
  return {
      "r/v3/kv/range\n"
      R"({"key":"YQ==","range_end":"Yg==","limit":"10","sortOrder":"DESCEND","keys_only":true})",
      "a/v3/kv/put\n"
      R"({"key":"YS8x","value":"\u0061\ud83d\ude00","lease":7e0,"prev_kv":true})",
      "r/v3/kv/txn\n"
      R"({"compare":[{"key":"YQ==","target":"VALUE","value":"YQ=="}],"success":[{"requestPut":{"key":"YQ=="}}],)"
      R"("failure":[{"request_txn":{"success":[{"request_range":{"key":"YQ=="}}]}}]})",
      "r/v3/kv/deleterange\n"
      R"({"key":"AA==","range_end":"AA==","prev_kv":true})",
      "a/v3/kv/increment\n"
      R"({"key":"YS8y","by":"-9223372036854775808"})",
      "r/v3/locks/follow-partitions\n"
      R"({"name":"p","ticket":"1","after_token":"2"})",
      "r/v3/locks/release-partitions\n"
      R"({"name":"p","ticket":"1","session":"7","tokens":["2",3],"leaving":true,"after_token":"3"})",
      "r/v3/kv/compaction\n"
      R"({"revision":"2"})",
      "a/v3/watch\n"
      R"({"create_request":{"key":"YS8x","filters":["NOPUT",1],"start_revision":1}} {"progress_request":{}})",
      "r/v3/lease/grant\n"
      R"({"TTL":1e1,"ID":"5"})",
      "a/v3/lease/timetolive\n"
      R"({"ID":"7","keys":true})",
      "r/v3/cluster/member/add\n"
      R"({"peerURLs":["http://a:1"],"isLearner":false,"unknown":[null,{}]})",
      "r/v3/auth/role/grant\n"
      R"({"name":"anns","perm":{"permType":2,"key":"YQ==","range_end":"Yg=="}})",
      "r/v3/auth/user/add\n"
      R"({"name":"bob","password":"bobpw","options":{"no_password":false}})",
      "a/v3/auth/user/changepw\n"
      R"({"name":"ann","password":"a\u0000b"})",
      "n/v3/auth/authenticate\n"
      R"({"name":"ann","password":"annpw"})",
      "r/v3/auth/disable\n{}",
      "r/v3/maintenance/status\n{}",
      "r/v3/lock/lock\n"
      R"({"name":"YQ==","lease":"7"})",
      "r/v3/election/campaign\n"
      R"({"name":"YQ==","lease":"7","value":"Yg=="})",
      "n/health?serializable=true\n",
      "n/readyz?verbose&exclude=read_index\n"};
}

void Run(std::string_view input) {
  static const std::string* const linked =
      new std::string(v3lockpb::LockRequest().GetTypeName() + v3electionpb::LeaderKey().GetTypeName());
  static_cast<void>(linked);
  const std::size_t line = input.find('\n');
  if (line == std::string_view::npos || line == 0) return;
  const std::string_view body = input.substr(line + 1);
  net::HttpRequest request{body.empty() ? "GET" : "POST", std::string(input.substr(1, line - 1)), std::string(body)};
  if (input[0] != 'n') {
    request.headers.emplace_back("authorization", input[0] == 'r' ? Frontend::kRootToken : Frontend::kAnnToken);
  }
  if (request.target.starts_with("/v3/")) Read(request);
  Ask(std::move(request));
}

}  // namespace quorate::fuzz
