// The loads of watches and ranges against servers that make mistakes on request: each must be seen.
#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "load/fan_out.h"
#include "load/range_load.h"
#include "load/stamp.h"
#include "net/server/test_server.h"

namespace quorate::cli {
namespace {

// One key and its watches behind etcd's Put and Watch.
struct FakeWatches : net::GrpcService {
  enum class Mistake { kNone, kSkip, kOtherKey };

  class Handler : public net::CallHandler {
   public:
    Handler(FakeWatches& server, std::string_view path, net::ServerCall& call)
        : server_(server), put_(path == client::path::kPut), call_(call) {}
    void OnMessage(std::string_view message) override { put_ ? Put(message) : Create(); }
    void OnHalfClose() override {}
    void OnDone() override { server_.watches.erase(this); }

   private:
    void Put(std::string_view message) {
      etcdserverpb::PutRequest request;
      EXPECT_TRUE(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
      server_.Publish(request);
      call_.Send(etcdserverpb::PutResponse().SerializeAsString());
      call_.Finish(Status::Ok());
    }
    void Create() {
      etcdserverpb::WatchResponse created;
      created.set_created(true);
      call_.Send(created.SerializeAsString());
      server_.watches.insert(this);
    }

    friend struct FakeWatches;
    FakeWatches& server_;
    const bool put_;
    net::ServerCall& call_;
  };

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    return std::make_unique<Handler>(*this, path, call);
  }

  void Publish(const etcdserverpb::PutRequest& put) {
    etcdserverpb::WatchResponse response;
    mvccpb::KeyValue* kv = response.add_events()->mutable_kv();
    kv->set_key(mistake == Mistake::kOtherKey ? "another" : put.key());
    kv->set_value(put.value());
    kv->set_version(++version);
    if (mistake == Mistake::kSkip && version % 10 == 5) return;
    for (Handler* watch : watches) watch->call_.Send(response.SerializeAsString());
  }

  Mistake mistake = Mistake::kNone;
  std::set<Handler*> watches;
  std::int64_t version = 0;
};

FanOutReport FanOut(FakeWatches::Mistake mistake) {
  FakeWatches fake;
  fake.mistake = mistake;
  net::TestServer server(&fake);
  FanOutOptions options;
  options.endpoints = {{"127.0.0.1", server.port()}};
  options.watches = 3;
  options.seconds = 0.2;
  options.warmup_seconds = 0.01;
  const Result<FanOutReport> report = RunFanOut(options);
  EXPECT_TRUE(report.ok()) << report.status().message();
  return report.ok() ? *report : FanOutReport();
}

TEST(FanOutTest, EveryWatchsEventsAreCounted) {
  const FanOutReport report = FanOut(FakeWatches::Mistake::kNone);
  EXPECT_EQ(report.wrong, 0u);
  EXPECT_GT(report.puts, 0u);
  EXPECT_GE(report.events + 3, report.puts * 3) << "each put reaches three watches, the last perhaps not in time";
}

TEST(FanOutTest, AMissingVersionAndAnotherKeyAreSeen) {
  EXPECT_GT(FanOut(FakeWatches::Mistake::kSkip).wrong, 0u);
  EXPECT_GT(FanOut(FakeWatches::Mistake::kOtherKey).wrong, 0u);
}

TEST(FanOutTest, SaysWhenNobodyIsThere) {
  FanOutOptions options;
  options.endpoints = {{"127.0.0.1", 1}};
  EXPECT_FALSE(RunFanOut(options).ok());
}

TEST(StampTest, AValueSaysWhenItWasSent) {
  EXPECT_EQ(StampOf(StampedValue(0x123456789abcdef0, 100)), 0x123456789abcdef0u);
  EXPECT_EQ(StampedValue(1, 100).size(), 100u);
  EXPECT_EQ(StampOf("short"), 0u);
  EXPECT_EQ(StampOf("no number in here"), 0u);
}

TEST(RangeGlanceTest, CountsKeysAndSeesTheirOrder) {
  etcdserverpb::RangeResponse response;
  response.mutable_header()->set_revision(7);
  for (const char* key : {"a", "b", "c"}) {
    response.add_kvs()->set_key(key);
    response.mutable_kvs()->rbegin()->set_value("value");
  }
  response.set_count(5);
  response.set_more(true);
  const std::string encoded = response.SerializeAsString();
  const RangeGlance glance = GlanceAtRange(encoded, "A").value();
  EXPECT_EQ(glance.keys, 3u);
  EXPECT_EQ(glance.count, 5);
  EXPECT_EQ(glance.revision, 7);
  EXPECT_EQ(glance.last_key, "c");
  EXPECT_TRUE(glance.more && glance.ascending);
  EXPECT_FALSE(GlanceAtRange(encoded, "a").value().ascending) << "it was read before";
  EXPECT_FALSE(GlanceAtRange(std::string_view(encoded).substr(0, encoded.size() - 3), "A").ok());
}

}  // namespace
}  // namespace quorate::cli
