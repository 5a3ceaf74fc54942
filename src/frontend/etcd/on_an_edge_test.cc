// A frontend on an edge beside one at home: clients see the same. Both executors are stepped by the test, so that every
// interleaving is one of a seed.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "frontend/etcd/testing/frontend_fixture.h"

namespace quorate::frontend::etcd {
namespace {

// One member, and the calls that its clients have made.
struct Served {
  struct Client {
    FakeCall call;
    std::unique_ptr<net::CallHandler> handler;
  };

  explicit Served(bool on_worker, edge::Intake intake = {})
      : worker(group, main_executor, here, std::move(intake)),
        frontend(on_worker ? static_cast<coord::Backend&>(worker.backend) : group, on_worker ? here : main_executor, random,
                 on_worker ? worker.With({}) : Options()) {
    group.machine().watches().SetWake([this] { group.ResumeWatches(); });
  }
  ~Served() {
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
    while (here.RunReady() || main_executor.RunReady()) continue;
  }

  ManualExecutor main_executor;
  ManualExecutor here;
  CountingRandom random;
  FakeBackend group{main_executor};
  OverAnEdge worker;
  EtcdFrontend frontend;
  std::deque<Client> clients;
};

// Clients that do what a seed says, without waiting for answers, while their streams fill and drain.
class SeededClients {
 public:
  using Seen = std::map<std::string, std::vector<std::string>>;

  SeededClients(bool on_worker, unsigned seed) : served_(on_worker), random_(seed) {
    for (std::size_t i = 0; i < kStreams; ++i) served_.Open("Watch/Watch");
  }

  // By call, and of a stream by watch. How events are packed into messages is free.
  Seen Run() {
    for (int round = 0; round < 8; ++round) {
      for (int i = 0; i < 12; ++i) Control();
      for (int i = 0; i < 40; ++i) Act();
      for (std::size_t i = 0; i < kStreams; ++i) SetFull(i, false);
      served_.RunUntilIdle();
    }
    Seen seen;
    for (std::size_t i = 0; i < served_.clients.size(); ++i) {
      const FakeCall& call = served_.clients[i].call;
      const std::string name = Numbered("call ", static_cast<int>(i));
      i < kStreams ? NoteStream(name, call, &seen) : seen[name].assign(call.sent.begin(), call.sent.end());
      seen[name].push_back(call.finished ? call.finished->message() : "open");
    }
    return seen;
  }

 private:
  static constexpr std::size_t kStreams = 3;

  int Below(unsigned bound) { return static_cast<int>(random_() % bound); }
  std::string Key() { return Numbered("k", Below(4)); }
  void SetFull(std::size_t stream, bool full) {
    served_.clients[stream].call.room = !full;
    if (!full) served_.clients[stream].handler->OnWritable();
  }
  void Control() {
    etcdserverpb::WatchRequest request;
    if (Below(3) == 0) {
      request.mutable_cancel_request()->set_watch_id(Below(8));
    } else {
      auto* create = request.mutable_create_request();
      create->set_key(Key());
      if (Below(2) == 0) create->set_range_end(Key());  // some are empty, and refused
      create->set_watch_id(Below(2) == 0 ? 0 : Below(8));
      create->set_prev_kv(Below(2) == 0);
    }
    served_.clients[random_() % kStreams].handler->OnMessage(request.SerializeAsString());
    if (++controls_ % 12 == 0) served_.RunUntilIdle();
  }
  void Act() {
    const int what = Below(8);
    const std::size_t stream = random_() % kStreams;
    if (what < 3) {
      served_.Put(Key(), 10 + stream);
    } else if (what == 3) {
      etcdserverpb::DeleteRangeRequest remove;
      remove.set_key(Key());
      remove.set_prev_kv(true);
      served_.StartCall("KV/DeleteRange", remove);
    } else if (what == 4) {
      etcdserverpb::RangeRequest range;
      range.set_key(Key());
      range.set_range_end("l");
      range.set_serializable(true);
      served_.StartCall("KV/Range", range);
    } else if (what == 5) {
      etcdserverpb::WatchRequest progress;
      progress.mutable_progress_request();
      served_.clients[stream].handler->OnMessage(progress.SerializeAsString());
    } else {
      SetFull(stream, Below(2) == 0);
    }
    for (int turns = Below(8); turns > 0; --turns) (Below(2) == 0 ? served_.here : served_.main_executor).RunOne();
  }
  static void NoteStream(const std::string& name, const FakeCall& call, Seen* seen) {
    Revision progress = 0;  // whether it is told depends on the moment; what it says must be true
    for (const std::string& message : call.sent) {
      etcdserverpb::WatchResponse reply;
      ASSERT_TRUE(reply.ParseFromString(message));
      if (reply.created() || reply.canceled()) {
        (*seen)[name].push_back(message);
      } else if (reply.events().empty()) {
        progress = reply.header().revision();
      }
      for (const mvccpb::Event& event : reply.events()) {
        EXPECT_GT(event.kv().mod_revision(), progress);
        (*seen)[Numbered(name + ", watch ", static_cast<int>(reply.watch_id()))].push_back(event.SerializeAsString());
      }
    }
  }

  Served served_;
  std::mt19937 random_;
  int controls_ = 0;
};

TEST(OnAnEdgeTest, ClientsSeeWhatTheySeeAtHome) {
  for (unsigned seed = 1; seed <= 100; ++seed) {
    ASSERT_TRUE(SeededClients(true, seed).Run() == SeededClients(false, seed).Run()) << "seed " << seed;
  }
}

TEST(OnAnEdgeTest, NoAnswerComesBeforeItsEvent) {
  Served served(true);
  const FakeCall& stream = served.Watch("k").call;
  std::size_t sent_by_then = 0;
  served.worker.backend.Propose({}, {{}, coord::PutRequest{"k", {}}},
                              [&](const auto&) { sent_by_then = stream.sent.size(); });
  served.RunUntilIdle();
  EXPECT_EQ(sent_by_then, 2u);
}

TEST(OnAnEdgeTest, AFullStreamHoldsNobodyUpAndIsLookedAtAgain) {
  Served served(true);
  FakeCall& slow = served.Watch("k").call;
  const FakeCall& quick = served.Watch("k").call;
  slow.room = false;
  for (int i = 0; i < 20; ++i) {
    served.Put("k", 1 << 20);
    served.RunUntilIdle();
  }
  EXPECT_EQ(quick.sent.size(), 21u);
  EXPECT_EQ(slow.sent.size(), 1u);
  slow.room = true;  // and nobody says so
  served.here.Advance(1'000'000'000);
  served.RunUntilIdle();
  std::size_t bytes = 0;
  for (const std::string& message : slow.sent) bytes += message.size();
  EXPECT_EQ(bytes >> 20, 20u);
}

TEST(OnAnEdgeTest, EventsForAnEdgeThatStandsStillStayAtHome) {
  Served served(true);
  const FakeCall& stream = served.Watch("k").call;
  for (int i = 0; i < 5; ++i) {
    served.group.Propose({}, {{}, coord::PutRequest{"k", Bytes(std::string(1 << 20, 'v'))}}, [](const auto&) {});
    served.main_executor.RunReady();
  }
  served.here.RunReady();
  EXPECT_EQ(stream.sent.size(), 2u);
  served.RunUntilIdle();
  etcdserverpb::WatchResponse last;
  ASSERT_TRUE(last.ParseFromString(stream.sent.back()));
  EXPECT_EQ(last.header().revision(), 6);
}

TEST(OnAnEdgeTest, AnEdgeLagsUntilItHasReachedItsWatches) {
  Served served(true);
  for (int i = 0; i < 100; ++i) served.Watch("k");
  served.Put("k", 1);
  served.here.RunReady();
  served.main_executor.RunReady();
  EXPECT_TRUE(served.worker.backend.LagsWithEvents());
  served.RunUntilIdle();
  EXPECT_FALSE(served.worker.backend.LagsWithEvents());
  for (std::size_t i = 0; i < 100; ++i) EXPECT_EQ(served.clients[i].call.sent.size(), 2u);
}

TEST(OnAnEdgeTest, WhatHomeHasNotTakenStopsTheReadingAndWhatItHasNotAnsweredDoesNot) {
  bool paused = false;
  Served served(true, {.pause_reading = [&paused](bool hold) { paused = hold; }});
  served.group.HoldAnswers();
  int responses = 0;
  for (int i = 0; i < 100'000; ++i) served.worker.backend.ReadBarrier({}, [&responses](const Status&) { ++responses; });
  served.here.RunReady();
  EXPECT_TRUE(paused);
  served.RunUntilIdle();
  EXPECT_FALSE(paused);
  served.worker.backend.Read({}, coord::StatusQuery(), [&responses](const auto&) { ++responses; });
  served.RunUntilIdle();
  EXPECT_EQ(responses, 1);
}

TEST(OnAnEdgeTest, ALargeAnswerIsCountedBeforeItIsMade) {
  Served served(true);
  served.Put("k", 100'000);
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_range()->set_key("k");
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key("k");
  remove.set_prev_kv(true);
  const std::array calls = {&served.StartCall("KV/Range", txn.success(0).request_range()), &served.StartCall("KV/Txn", txn),
                            &served.StartCall("KV/DeleteRange", remove)};
  for (FakeCall* call : calls) call->room = false;  // while they are on their way
  served.RunUntilIdle();
  for (FakeCall* call : calls) {
    ASSERT_TRUE(call->sent.empty() && call->waiting);
    call->waiting();
    EXPECT_GE(call->reserved, 100'000u);
    served.RunUntilIdle();
    ASSERT_EQ(call->sent.size(), 1u);
    EXPECT_GE(call->sent[0].size(), 100'000u);
  }
}

}  // namespace
}  // namespace quorate::frontend::etcd
