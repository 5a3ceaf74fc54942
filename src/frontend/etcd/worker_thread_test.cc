// Tests that clients see the same behavior from a frontend on a worker thread as from one on the main thread. The tests
// step both executors themselves, so a seed determines each interleaving.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

// One member, and the calls that its clients have made.
struct TestServer {
  struct Client {
    FakeCall call;
    std::unique_ptr<net::CallHandler> handler;
  };

  explicit TestServer(bool on_worker, worker::SocketHooks intake = {})
      : worker(group, main_executor, worker_executor, std::move(intake)),
        frontend(on_worker ? static_cast<coord::Backend&>(worker.backend) : group,
                 on_worker ? worker_executor : main_executor, random, on_worker ? worker.With({}) : Options()) {
    group.machine().watches().SetWake([this] { group.ResumeWatches(); });
  }
  ~TestServer() {
    for (Client& client : clients) client.handler->OnDone();
    RunUntilIdle();
    EXPECT_EQ(group.machine().watches().size(), 0u);
  }

  Client& Open(const std::string& method) {
    Client& client = clients.emplace_back();
    client.handler = frontend.Open("/etcdserverpb." + method, client.call);
    return client;
  }
  FakeCall& StartCall(const std::string& method, const google::protobuf::MessageLite& request) {
    Client& client = Open(method);
    client.handler->OnMessage(request.SerializeAsString());
    return client.call;
  }
  FakeCall& Put(const std::string& key, std::size_t bytes) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(std::string(bytes, 'v'));
    return StartCall("KV/Put", put);
  }
  Client& Watch(const std::string& key) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    StartCall("Watch/Watch", request);
    RunUntilIdle();
    return clients.back();
  }
  void RunUntilIdle() {
    while (worker_executor.RunReady() || main_executor.RunReady()) continue;
  }

  ManualExecutor main_executor;
  ManualExecutor worker_executor;
  CountingRandom random;
  FakeBackend group{main_executor};
  OverAnEdge worker;
  EtcdFrontend frontend;
  std::deque<Client> clients;
};

// Clients that send random requests without waiting for responses, while their streams fill and drain.
class SeededClients {
 public:
  using Transcript = std::map<std::string, std::vector<std::string>>;

  SeededClients(bool on_worker, unsigned seed) : server_(on_worker), random_(seed) {
    for (std::size_t i = 0; i < kStreams; ++i) server_.Open("Watch/Watch");
  }

  // Returns the responses by call, and the events by watch. The transcript ignores how events are packed into messages.
  Transcript Run() {
    for (int round = 0; round < 8; ++round) {
      for (int i = 0; i < 12; ++i) CreateOrCancelWatch();
      for (int i = 0; i < 40; ++i) RunRandomAction();
      for (std::size_t i = 0; i < kStreams; ++i) SetFull(i, false);
      server_.RunUntilIdle();
    }
    Transcript transcript;
    for (std::size_t i = 0; i < server_.clients.size(); ++i) {
      const FakeCall& call = server_.clients[i].call;
      const std::string name = Numbered("call ", static_cast<int>(i));
      i < kStreams ? RecordStream(name, call, &transcript)
                   : transcript[name].assign(call.sent.begin(), call.sent.end());
      transcript[name].push_back(call.finished ? call.finished->message() : "open");
    }
    return transcript;
  }

 private:
  static constexpr std::size_t kStreams = 3;

  int RandomBelow(unsigned limit) { return static_cast<int>(random_() % limit); }
  std::string RandomKey() { return Numbered("k", RandomBelow(4)); }
  void SetFull(std::size_t stream, bool full) {
    server_.clients[stream].call.room = !full;
    if (!full) server_.clients[stream].handler->OnWritable();
  }
  void CreateOrCancelWatch() {
    etcdserverpb::WatchRequest request;
    if (RandomBelow(3) == 0) {
      request.mutable_cancel_request()->set_watch_id(RandomBelow(8));
    } else {
      auto* create = request.mutable_create_request();
      create->set_key(RandomKey());
      if (RandomBelow(2) == 0) create->set_range_end(RandomKey());  // Some ranges are empty and get refused.
      create->set_watch_id(RandomBelow(2) == 0 ? 0 : RandomBelow(8));
      create->set_prev_kv(RandomBelow(2) == 0);
    }
    server_.clients[random_() % kStreams].handler->OnMessage(request.SerializeAsString());
    if (++watch_requests_ % 12 == 0) server_.RunUntilIdle();
  }
  void RunRandomAction() {
    const int action = RandomBelow(8);
    const std::size_t stream = random_() % kStreams;
    if (action < 3) {
      server_.Put(RandomKey(), 10 + stream);
    } else if (action == 3) {
      etcdserverpb::DeleteRangeRequest remove;
      remove.set_key(RandomKey());
      remove.set_prev_kv(true);
      server_.StartCall("KV/DeleteRange", remove);
    } else if (action == 4) {
      etcdserverpb::RangeRequest range;
      range.set_key(RandomKey());
      range.set_range_end("l");
      range.set_serializable(true);
      server_.StartCall("KV/Range", range);
    } else if (action == 5) {
      etcdserverpb::WatchRequest progress;
      progress.mutable_progress_request();
      server_.clients[stream].handler->OnMessage(progress.SerializeAsString());
    } else {
      SetFull(stream, RandomBelow(2) == 0);
    }
    for (int turns = RandomBelow(8); turns > 0; --turns)
      (RandomBelow(2) == 0 ? server_.worker_executor : server_.main_executor).RunOne();
  }
  static void RecordStream(const std::string& name, const FakeCall& call, Transcript* transcript) {
    Revision progress = 0;  // Progress notifications depend on timing, so only their correctness is checked.
    for (const std::string& message : call.sent) {
      etcdserverpb::WatchResponse reply;
      ASSERT_TRUE(reply.ParseFromString(message));
      if (reply.created() || reply.canceled()) {
        (*transcript)[name].push_back(message);
      } else if (reply.events().empty()) {
        progress = reply.header().revision();
      }
      for (const mvccpb::Event& event : reply.events()) {
        EXPECT_GT(event.kv().mod_revision(), progress);
        (*transcript)[Numbered(name + ", watch ", static_cast<int>(reply.watch_id()))].push_back(
            event.SerializeAsString());
      }
    }
  }

  TestServer server_;
  std::mt19937 random_;
  int watch_requests_ = 0;
};

TEST(FrontendOnWorkerTest, ClientsSeeSameResultsAsOnMainThread) {
  for (unsigned seed = 1; seed <= 100; ++seed) {
    ASSERT_TRUE(SeededClients(true, seed).Run() == SeededClients(false, seed).Run()) << "seed " << seed;
  }
}

TEST(FrontendOnWorkerTest, WatchEventIsSentBeforeWriteResponse) {
  TestServer server(true);
  const FakeCall& stream = server.Watch("k").call;
  std::size_t sent_at_response = 0;
  server.worker.backend.Propose({}, {{}, coord::PutRequest{"k", {}}},
                                [&](const auto&) { sent_at_response = stream.sent.size(); });
  server.RunUntilIdle();
  EXPECT_EQ(sent_at_response, 2u);
}

TEST(FrontendOnWorkerTest, FullStreamDoesNotBlockOthersAndIsPolledAgain) {
  TestServer server(true);
  FakeCall& slow = server.Watch("k").call;
  const FakeCall& quick = server.Watch("k").call;
  slow.room = false;
  for (int i = 0; i < 20; ++i) {
    server.Put("k", 1 << 20);
    server.RunUntilIdle();
  }
  EXPECT_EQ(quick.sent.size(), 21u);
  EXPECT_EQ(slow.sent.size(), 1u);
  slow.room = true;  // OnWritable is deliberately not called.
  server.worker_executor.Advance(kSecond);
  server.RunUntilIdle();
  std::size_t bytes = 0;
  for (const std::string& message : slow.sent) bytes += message.size();
  EXPECT_EQ(bytes >> 20, 20u);
}

TEST(FrontendOnWorkerTest, EventsForStalledWorkerStayOnMainThread) {
  TestServer server(true);
  const FakeCall& stream = server.Watch("k").call;
  for (int i = 0; i < 5; ++i) {
    server.group.Propose({}, {{}, coord::PutRequest{"k", Bytes(std::string(1 << 20, 'v'))}}, [](const auto&) {});
    server.main_executor.RunReady();
  }
  server.worker_executor.RunReady();
  EXPECT_EQ(stream.sent.size(), 2u);
  server.RunUntilIdle();
  etcdserverpb::WatchResponse last;
  ASSERT_TRUE(last.ParseFromString(stream.sent.back()));
  EXPECT_EQ(last.header().revision(), 6);
}

TEST(FrontendOnWorkerTest, WorkerReportsLagUntilEventsAreDelivered) {
  TestServer server(true);
  for (int i = 0; i < 100; ++i) server.Watch("k");
  server.Put("k", 1);
  server.worker_executor.RunReady();
  server.main_executor.RunReady();
  EXPECT_TRUE(server.worker.backend.HasEventBacklog());
  server.RunUntilIdle();
  EXPECT_FALSE(server.worker.backend.HasEventBacklog());
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(server.clients[i].call.sent.size(), 2u);
}

TEST(FrontendOnWorkerTest, QueuedRequestsPauseReadingButPendingResponsesDoNot) {
  bool paused = false;
  TestServer server(true, {.pause_reading = [&paused](bool hold) { paused = hold; }});
  server.group.HoldAnswers();
  int responses = 0;
  for (int i = 0; i < 100'000; ++i) server.worker.backend.ReadBarrier({}, [&responses](const Status&) { ++responses; });
  server.worker_executor.RunReady();
  EXPECT_TRUE(paused);
  server.RunUntilIdle();
  EXPECT_FALSE(paused);
  server.worker.backend.Read({}, coord::StatusQuery(), [&responses](const auto&) { ++responses; });
  server.RunUntilIdle();
  EXPECT_EQ(responses, 1);
}

TEST(FrontendOnWorkerTest, LargeResponseIsReservedBeforeItIsBuilt) {
  TestServer server(true);
  server.Put("k", 100'000);
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_range()->set_key("k");
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key("k");
  remove.set_prev_kv(true);
  const std::array calls = {&server.StartCall("KV/Range", txn.success(0).request_range()),
                            &server.StartCall("KV/Txn", txn), &server.StartCall("KV/DeleteRange", remove)};
  for (FakeCall* call : calls) call->room = false;  // While the requests are in flight.
  server.RunUntilIdle();
  for (FakeCall* call : calls) {
    ASSERT_TRUE(call->sent.empty() && call->waiting);
    call->waiting();
    EXPECT_GE(call->reserved, 100'000u);
    server.RunUntilIdle();
    ASSERT_EQ(call->sent.size(), 1u);
    EXPECT_GE(call->sent[0].size(), 100'000u);
  }
}

}  // namespace
}  // namespace quorate::frontend::etcd
