// Tests that RemoteStore forwards responses unchanged and never executes a request twice.
#include "sql/service/remote_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "env/posix/asio_executor.h"
#include "net/server/test_server.h"

namespace quorate::server {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// A fake store member. "Echo" returns the message, "Fail" returns it as an error, and "Keep" leaves the call open.
class FakeMember final : public net::GrpcService {
 public:
  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    tokens.push_back(call.metadata("token").value_or(""));
    return std::make_unique<Call>(*this, std::string(path.substr(path.rfind('/') + 1)), call);
  }
  std::vector<std::string> tokens, received;
  net::ServerCall* pending_call = nullptr;

 private:
  class Call final : public net::CallHandler {
   public:
    Call(FakeMember& member, std::string method, net::ServerCall& call)
        : member_(member), method_(std::move(method)), call_(call) {}
    void OnMessage(std::string_view message) override {
      member_.received.emplace_back(message);
      if (method_ == "Keep") member_.pending_call = &call_;
      if (method_ == "Fail") return call_.Finish({StatusCode::kAborted, std::string(message)});
      if (method_ != "Echo") return;
      call_.Send(std::string(message));
      call_.Finish(Status::Ok());
    }
    void OnHalfClose() override {}
    void OnDone() override {
      if (member_.pending_call == &call_) member_.pending_call = nullptr;
    }

   private:
    FakeMember& member_;
    const std::string method_;
    net::ServerCall& call_;
  };
};

// An incoming call that carries an auth token.
struct TestCall final : net::ServerCall {
  TestCall(RemoteStore& store, const std::string& method, std::string_view message)
      : handler(store.Open("/etcdserverpb.KV/" + method, *this)) {
    handler->OnMessage(message);
    handler->OnHalfClose();
  }
  void Cancel() {
    handler->OnDone();
    cancelled = true;
  }
  void Send(std::string message) override {
    EXPECT_FALSE(cancelled);
    messages.push_back(std::move(message));
  }
  void Finish(const Status& status) override {
    EXPECT_FALSE(cancelled);
    final_status = status;
  }
  std::size_t queued_bytes() const override { return 0; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::optional<std::string> metadata(std::string_view name) const override {
    return name == "token" ? std::optional<std::string>("secret") : std::nullopt;
  }
  std::uint64_t deadline_ns() const override { return 0; }
  std::string peer() const override { return {}; }

  bool cancelled = false;
  std::vector<std::string> messages;
  std::optional<Status> final_status;
  std::unique_ptr<net::CallHandler> handler;
};

struct RemoteStoreTest : testing::Test {
  bool RunUntil(const std::function<bool()>& condition) { return loop.RunUntil(condition, kMinute); }
  std::vector<std::string> ReceivedBy(int member) {
    return servers[member].Run([&] { return members[member].received; });
  }

  FakeMember members[2];
  net::TestServer servers[2] = {net::TestServer(&members[0]), net::TestServer(&members[1])};
  env::AsioExecutor loop;
  net::Reactor reactor{loop.context()};
  RemoteStore store{reactor, {{"127.0.0.1", servers[0].port(), {}}, {"127.0.0.1", servers[1].port(), {}}}};
};

TEST_F(RemoteStoreTest, ResponsesAndErrorsAreForwardedUnchanged) {
  TestCall good(store, "Echo", "hello"), bad(store, "Fail", "no");
  ASSERT_TRUE(RunUntil([&] { return good.final_status && bad.final_status; }));
  EXPECT_TRUE(good.final_status->ok());
  EXPECT_THAT(good.messages, ElementsAre("hello"));
  EXPECT_EQ(*bad.final_status, Status(StatusCode::kAborted, "no"));
  EXPECT_THAT(bad.messages, IsEmpty());
  EXPECT_THAT(servers[0].Run([&] { return members[0].tokens; }), ElementsAre("secret", "secret"));
}

TEST_F(RemoteStoreTest, MemberFailureFailsInFlightRequestAndLaterRequestsFailOver) {
  TestCall write(store, "Keep", "write");
  ASSERT_TRUE(RunUntil([&] { return !ReceivedBy(0).empty(); }));
  servers[0].Run([&] { servers[0].listener().Close(); });
  ASSERT_TRUE(RunUntil([&] { return write.final_status.has_value(); }));
  EXPECT_EQ(write.final_status->code(), StatusCode::kUnavailable);
  TestCall next(store, "Echo", "next");
  ASSERT_TRUE(RunUntil([&] { return next.final_status.has_value(); }));
  EXPECT_TRUE(next.final_status->ok()) << next.final_status->message();
  EXPECT_THAT(ReceivedBy(1), ElementsAre("next"));
}

TEST_F(RemoteStoreTest, CancelledCallReceivesNoResponse) {
  TestCall cancelled_call(store, "Keep", "first");
  ASSERT_TRUE(RunUntil([&] { return !ReceivedBy(0).empty(); }));
  cancelled_call.Cancel();
  servers[0].Run([&] {
    if (members[0].pending_call == nullptr) return;  // The member has already seen the cancellation.
    members[0].pending_call->Send("late");
    members[0].pending_call->Finish(Status::Ok());
  });
  TestCall next(store, "Echo", "next");
  ASSERT_TRUE(RunUntil([&] { return next.final_status.has_value(); }));
  EXPECT_THAT(cancelled_call.messages, IsEmpty());
}

}  // namespace
}  // namespace quorate::server
