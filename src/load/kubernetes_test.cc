// Tests the parts of the Kubernetes benchmark that decide whether a server was right and fast enough.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>

#include "base/time_units.h"
#include "load/event_checker.h"
#include "load/kubernetes_traffic.h"
#include "load/latency_histogram.h"

namespace quorate::cli {
namespace {

// Applies the benchmark's transactions as etcd would.
class TxnModel {
 public:
  etcdserverpb::TxnResponse Apply(const std::string& encoded) {
    etcdserverpb::TxnRequest txn;
    EXPECT_TRUE(txn.ParseFromString(encoded));
    const std::string& key = txn.compare(0).key();
    const auto found = objects.find(key);
    etcdserverpb::TxnResponse response;
    response.set_succeeded((found == objects.end() ? 0 : found->second.mod_revision()) ==
                           txn.compare(0).mod_revision());
    if (!response.succeeded()) {
      if (found != objects.end()) *response.add_responses()->mutable_response_range()->add_kvs() = found->second;
      return response;
    }
    response.mutable_header()->set_revision(++revision_);
    if (txn.success(0).has_request_delete_range()) {
      objects.erase(key);
    } else {
      objects[key].set_value(txn.success(0).request_put().value());
      objects[key].set_mod_revision(revision_);
    }
    return response;
  }

  std::map<std::string, mvccpb::KeyValue> objects;

 private:
  Revision revision_ = 1;
};

class KubernetesTrafficTest : public testing::Test {
 protected:
  void SetUp() override {
    while (const std::optional<ObjectWrite> write = traffic_.NextInitialWrite(1)) ASSERT_TRUE(Send(*write).ok());
  }
  Status Send(const ObjectWrite& write) { return traffic_.Finish(write, store_.Apply(traffic_.Encode(write, 7))); }
  ObjectWrite NextWrite() { return traffic_.NextWrite(kSecond).value_or(ObjectWrite{}); }

  KubernetesTraffic traffic_{100, "p/"};
  TxnModel store_;
};

TEST_F(KubernetesTrafficTest, WritesHaveTheDocumentedRatesAndKeepTheNumberOfPods) {
  EXPECT_EQ(store_.objects.size(), 1'100U);
  std::map<ResourceKind, int> writes;
  int stale = 0;
  int deletions = 0;
  while (traffic_.NextOffsetNs() < 600 * kSecond) {
    const ObjectWrite write = NextWrite();
    ASSERT_TRUE(Send(write).ok());
    ++writes[write.kind];
    stale += write.stale ? 1 : 0;
    deletions += write.change.stamp == 0 ? 1 : 0;
  }
  EXPECT_EQ(writes, (std::map<ResourceKind, int>{
                        {kNodeLeases, 6'000}, {kNodeStatuses, 200}, {kPods, 1'500}, {kClusterEvents, 600}}));
  EXPECT_EQ(stale, 83);
  EXPECT_EQ(deletions, 300);
  EXPECT_EQ(store_.objects.size(), 1'100U + 594);  // Six of the events were stale.
}

TEST_F(KubernetesTrafficTest, ReadMustReturnTheAcknowledgedVersion) {
  const ObjectWrite write = NextWrite();
  const mvccpb::KeyValue before = store_.objects.at(write.change.key);
  ASSERT_TRUE(Send(write).ok());
  const ObjectRead read = traffic_.NextRead(write.kind).value_or(ObjectRead());
  const auto accepts = [&](mvccpb::KeyValue found) {
    found.set_key(write.change.key);
    etcdserverpb::RangeResponse response;
    *response.add_kvs() = found;
    return traffic_.CheckRead(read, response).ok();
  };
  EXPECT_TRUE(accepts(store_.objects.at(write.change.key)));
  EXPECT_FALSE(accepts(before));
  EXPECT_FALSE(traffic_.CheckRead(read, {}).ok());
}

TEST(KubernetesBacklogTest, QueueBelowTheLimitCountsUntilItDrains) {
  BacklogTracker tracker;
  for (std::uint64_t second = 100; second <= 110; ++second) {
    EXPECT_FALSE(tracker.HasBacklog());
    tracker.Record(second * kSecond, kSecond / 2);
  }
  EXPECT_TRUE(tracker.HasBacklog());
  tracker.Record(111 * kSecond, kMillisecond);
  EXPECT_FALSE(tracker.HasBacklog());
}

TEST_F(KubernetesTrafficTest, WrongResponsesAndDamagedValuesAreDetected) {
  ObjectWrite write = NextWrite();
  EXPECT_FALSE(traffic_.Finish(write, {}).ok());
  while (!write.stale) {
    ASSERT_TRUE(Send(write).ok());
    write = NextWrite();
  }
  etcdserverpb::TxnResponse accepted;
  accepted.set_succeeded(true);
  EXPECT_FALSE(traffic_.Finish(write, accepted).ok());
  EXPECT_FALSE(traffic_.Finish(write, {}).ok());
  EXPECT_TRUE(Send(write).ok());
  store_.objects[write.change.key].mutable_value()->back() ^= 1;
  EXPECT_FALSE(Send(write).ok());
}

TEST(EventCheckerTest, RevisionIsIncompleteUntilEverySourceHasReportedOrListedIt) {
  EventChecker checker;
  const ObjectChange change{"a", 5, 4, 2};
  for (const std::size_t source : {std::size_t{1}, EventChecker::kWriter, std::size_t{2}}) {
    EXPECT_TRUE(checker.Report(source, kPods, 3, change).ok());
  }
  checker.SkipUpTo(0, kNodeLeases, 3);
  checker.SkipUpTo(0, kPods, 2);
  EXPECT_EQ(checker.incomplete(), 1U);
  checker.SkipUpTo(0, kPods, 3);
  EXPECT_EQ(checker.incomplete(), 0U);
}

TEST(EventCheckerTest, DifferentOrRepeatedEventIsAnError) {
  EventChecker checker;
  EXPECT_TRUE(checker.Report(0, kPods, 3, {"a", 5, 4, 2}).ok());
  EXPECT_FALSE(checker.Report(0, kPods, 3, {"a", 5, 4, 2}).ok());
  EXPECT_FALSE(checker.Report(1, kPods, 3, {"b", 5, 4, 2}).ok());
  EXPECT_FALSE(checker.Report(1, kPods, 3, {"a", 5, 0, 0}).ok());
}

TEST(LatencyObjectiveTest, WindowIsMissedIfMoreThanOnePercentIsSlow) {
  LatencyObjective objective(50);
  for (int i = 0; i < 100; ++i) {
    objective.Record(0, i < 1 ? 50 : 49);
    objective.Record(LatencyObjective::kWindowNs, i < 2 ? 50 : 49);
  }
  EXPECT_FALSE(objective.IsMissedIn(0));
  EXPECT_TRUE(objective.IsMissedIn(1));
}

}  // namespace
}  // namespace quorate::cli
