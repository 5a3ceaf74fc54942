// For the frontend's tests: calls without a network. FrontendTest opens them on an EtcdFrontend over a FakeBackend.
//
// Thread rule: the test's thread.
#pragma once

#include <google/protobuf/io/coded_stream.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/etcd_frontend.h"
#include "frontend/etcd/testing/fake_backend.h"
#include "frontend/etcd/testing/main_thread_testing.h"
#include "net/http/grpc_server.h"
#include "worker/worker_backend.h"

namespace quorate::frontend::etcd {

class FakeCall final : public net::ServerCall {
 public:
  void Send(std::string message) override {
    EXPECT_FALSE(finished.has_value()) << "a message after the trailers";
    sent.push_back(std::move(message));
  }
  void Finish(const Status& status) override {
    EXPECT_FALSE(finished.has_value()) << "finished twice";
    finished = status;
  }
  std::size_t queued_bytes() const override { return queued; }
  bool HasRoom(net::AnswerSize) const override { return room; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { waiting = std::move(start); }
  void Reserve(std::size_t bytes) override { reserved += bytes; }
  std::optional<std::string> metadata(std::string_view name) const override {
    const auto found = headers.find(name);
    return found == headers.end() ? std::nullopt : std::optional(found->second);
  }
  std::uint64_t deadline_ns() const override { return deadline; }
  std::string peer() const override { return "test"; }

  std::deque<std::string> sent;
  std::optional<Status> finished;
  std::map<std::string, std::string, std::less<>> headers;
  std::size_t queued = 0;
  bool room = true;
  std::function<void()> waiting;
  std::size_t reserved = 0;
  std::uint64_t deadline = 0;
};

// The group has a thread of its own; the variable is set for a run of all tests that bear it.
inline bool GroupIsApart() {
  static const bool apart = std::getenv("QUORATE_GROUP_THREAD") != nullptr;
  return apart;
}

// The way from an edge to `group`, whose executor is `there`.
struct OverAnEdge {
  OverAnEdge(FakeBackend& group, ManualExecutor& there, ManualExecutor& here, worker::SocketHooks intake = {})
      : home(group, there), backend(home, here, std::move(intake)) {
    group.on_view = [this] { home.Publish(); };
  }
  Options With(Options options) {
    options.shortcuts = &backend;
    return options;
  }

  worker::MainThreadHub home;
  worker::WorkerBackend backend;
};

class FrontendTest : public testing::Test {
 protected:
  explicit FrontendTest(Options options = {})
      : apart_(GroupIsApart() ? std::make_unique<OverAnEdge>(backend_, home_, executor_) : nullptr),
        home_thread_(apart_ ? std::make_unique<TestMainThread>(apart_->home, home_, executor_) : nullptr),
        frontend_(apart_ ? static_cast<coord::Backend&>(apart_->backend) : backend_, executor_, random_,
                  apart_ ? apart_->With(std::move(options)) : std::move(options)) {}
  // All calls have ended: nothing is held for anybody.
  ~FrontendTest() override {
    executor_.RunReady();
    EXPECT_EQ(backend_.machine().watches().size(), 0u) << "watches that nobody hears";
    for (const auto& [name, held] : backend_.machine().accounts()) EXPECT_EQ(held, 0u) << name;
  }

  // One call with one request, run to its end.
  template <class Answer>
  Result<Answer> Call(const std::string& method, const google::protobuf::MessageLite& request) {
    FakeCall call;
    return CallOn<Answer>(&call, method, request.SerializeAsString());
  }
  template <class Answer>
  Result<Answer> CallOn(FakeCall* call, const std::string& method, const std::string& message) {
    const std::unique_ptr<net::CallHandler> handler = frontend_.Open("/etcdserverpb." + method, *call);
    if (handler == nullptr) return Status(StatusCode::kUnimplemented, "no such method");
    handler->OnMessage(message);
    if (!call->finished.has_value()) handler->OnHalfClose();
    executor_.RunReady();
    handler->OnDone();
    if (!call->finished.has_value()) return Status::Internal("no answer");
    if (!call->finished->ok()) return *call->finished;
    Answer answer;
    EXPECT_EQ(call->sent.size(), 1u);
    google::protobuf::io::CodedInputStream input(reinterpret_cast<const std::uint8_t*>(call->sent.front().data()),
                                                 static_cast<int>(call->sent.front().size()));
    input.SetRecursionLimit(1000);  // transactions may be nested deeper than the library's default
    EXPECT_TRUE(answer.ParseFromCodedStream(&input));
    return answer;
  }

  etcdserverpb::PutResponse Put(const std::string& key, const std::string& value, std::int64_t lease = 0) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    request.set_lease(lease);
    return Call<etcdserverpb::PutResponse>("KV/Put", request).value();
  }
  etcdserverpb::DeleteRangeResponse Delete(const std::string& key) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(key);
    return Call<etcdserverpb::DeleteRangeResponse>("KV/DeleteRange", request).value();
  }
  Result<etcdserverpb::CompactionResponse> Compact(Revision revision) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(revision);
    return Call<etcdserverpb::CompactionResponse>("KV/Compact", request);
  }

  ManualExecutor executor_;
  ManualExecutor home_;  // of a group that is apart
  CountingRandom random_;
  FakeBackend backend_{GroupIsApart() ? home_ : executor_};
  const std::unique_ptr<OverAnEdge> apart_;
  const std::unique_ptr<TestMainThread> home_thread_;
  EtcdFrontend frontend_;
};

// Not `+`: g++ 12 warns of overlapping memory there, wrongly.
inline std::string Numbered(std::string name, int number) {
  return name.append(std::to_string(number));
}

inline void ExpectError(const Status& status, StatusCode code, const std::string& message) {
  EXPECT_EQ(status.code(), code) << status.message();
  EXPECT_EQ(status.message(), message);
}

}  // namespace quorate::frontend::etcd
