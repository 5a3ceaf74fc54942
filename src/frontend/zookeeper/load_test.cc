// Tests how the cost of ZooKeeper operations grows from size N to 10N, from request bytes to response bytes. Also tests
// many clients that request long responses at once.
#include <deque>
#include <string>
#include <vector>

#include "base/testing/cost.h"
#include "base/time_units.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::int32_t kEphemeralFlag = 1;

std::string NumberedPath(const std::string& prefix, std::size_t n) {
  return prefix + std::to_string(1'000'000 + n);
}

// Builds a multi request. `part(i, out)` writes one or more operations with their headers.
template <class Part>
std::string MultiFrame(std::size_t count, Part part, Op op = Op::kMulti) {
  return Frame([&](JuteWriter& out) {
    out.Int(1).Int(op);
    for (std::size_t i = 0; i < count; ++i) part(i, out);
    out.MultiEnd();
  });
}
void AddCreate(JuteWriter& out, std::string_view path, const coord::Acl& acl = {}, std::int32_t flags = 0) {
  out.MultiHeader(Op::kCreate).Buffer(path).Buffer("").Acl(acl).Int(flags);
}
void AddSet(JuteWriter& out, std::string_view path) {
  out.MultiHeader(Op::kSetData).Buffer(path).Buffer("x").Int(-1);
}
void AddCheck(JuteWriter& out, std::string_view path) {
  out.MultiHeader(Op::kCheck).Buffer(path).Int(-1);
}
std::string AddWatchFrame(std::string_view path, bool recursive) {
  return Frame([&](JuteWriter& out) { out.Int(1).Int(Op::kAddWatch).Buffer(path).Int(recursive ? 1 : 0); });
}

Options LoadOptions() {
  Options options;
  options.clickhouse_operations = options.enforce_quotas = true;
  options.request_bytes_max = 16 << 20;
  return options;
}

// A port with one client, and the znode /a.
struct LoadedPort : TestPort {
  explicit LoadedPort(std::size_t children = 0, Options options = LoadOptions()) : TestPort(std::move(options)) {
    backend.set_quota_bytes(0);
    Write(CreateFrame("/a"));
    if (children > 0)
      Write(MultiFrame(children, [](std::size_t i, JuteWriter& out) {
        AddCreate(out, NumberedPath("/a/", i), {}, kEphemeralFlag);
      }));
  }
  // The request must succeed and change something.
  void Write(const std::string& frame) {
    const Revision before = machine->revision();
    client.Exchange(frame);
    EXPECT_GT(machine->revision(), before);
  }
  Cost CostOfWrite(const std::string& frame) {
    return MeasureCost([&] { Write(frame); });
  }
  Cost CostOfRead(const std::string& frames) {
    return MeasureCost([&] {
      const std::string answers = client.Exchange(frames);
      EXPECT_EQ(JuteReader(std::string_view(answers).substr(16)).Int(), 0) << "the first answer's code";
    });
  }

  TestClient client{*this};
};

// Returns an ACL in which only the last entry admits the test's client.
coord::Acl LongAcl(std::size_t entries) {
  coord::Acl acl;
  for (std::size_t i = 0; i < entries; ++i)
    acl.push_back({coord::AclEntry::kAll, {"ip", "11.0." + std::to_string(i / 256) + "." + std::to_string(i % 256)}});
  acl.push_back({coord::AclEntry::kAll, {"ip", "10.0.0.0/8"}});
  return acl;
}

TEST(ZooKeeperCostTest, OperationsOnZnodeWithLongAclHaveLinearCost) {
  EXPECT_TRUE(CostGrowsLinearly(100, [](std::size_t n) {
    LoadedPort port;
    port.client.Exchange(AddWatchFrame("/b", /*recursive=*/true));
    const std::string writes = MultiFrame(n, [n](std::size_t i, JuteWriter& out) {
      if (i == 0) AddCreate(out, "/b", LongAcl(n));
      AddCheck(out, "/b");
      AddSet(out, "/b");
      AddCreate(out, NumberedPath("/b/", i));
      out.MultiHeader(Op::kCheckNotExists).Buffer("/b/none").Int(-1);
      out.MultiHeader(Op::kDelete).Buffer(NumberedPath("/b/", i)).Int(-1);
    });
    std::string reads = MultiFrame(
        n, [](std::size_t, JuteWriter& out) { out.MultiHeader(Op::kGetData).Buffer("/b").Bool(false); },
        Op::kMultiRead);
    for (std::size_t i = 0; i < n; ++i) reads += ReadFrame(Op::kGetChildren, "/b");
    reads += ReadFrame(Op::kGetAcl, "/b");
    return MeasureCost([&] {
      port.Write(writes);
      port.client.Exchange(reads);
    });
  }));
}

TEST(ZooKeeperCostTest, LookupCostIsIndependentOfSiblingNameLength) {
  EXPECT_TRUE(CostStaysFlat(100'000, [](std::size_t n) {
    LoadedPort port;
    port.Write(CreateFrame("/a/" + std::string(n, 'z')) + CreateFrame("/a/b"));
    return port.CostOfWrite(MultiFrame(200, [](std::size_t, JuteWriter& out) { AddSet(out, "/a/b"); }));
  }));
}

TEST(ZooKeeperCostTest, RecreatingQuotaStatsHasLinearCost) {
  EXPECT_TRUE(CostGrowsLinearly(50, [](std::size_t n) {
    LoadedPort port(n);
    port.Write(CreateFrame("/zookeeper/quota/a"));
    return port.CostOfWrite(MultiFrame(n, [](std::size_t, JuteWriter& out) {
      AddCreate(out, "/zookeeper/quota/a/zookeeper_stats");
      out.MultiHeader(Op::kDelete).Buffer("/zookeeper/quota/a/zookeeper_stats").Int(-1);
    }));
  }));
}

TEST(ZooKeeperCostTest, WriteToDeepPathWithQuotasAndWatchesHasLinearCost) {
  EXPECT_TRUE(CostGrowsLinearly(40, [](std::size_t n) {
    LoadedPort port;
    std::string path;
    port.Write(MultiFrame(n, [&path](std::size_t, JuteWriter& out) {
      path += "/level";
      AddCreate(out, path);
      AddCreate(out, "/zookeeper/quota" + path);
    }));
    port.Write(CreateFrame("/zookeeper/quota/level/zookeeper_limits"));
    port.client.Exchange(AddWatchFrame(path + "/below", /*recursive=*/true));
    return port.CostOfWrite(MultiFrame(20, [&path](std::size_t, JuteWriter& out) { AddSet(out, path); }));
  }));
}

TEST(ZooKeeperCostTest, ManyWritesUnderManyGuardsAreLinear) {
  EXPECT_TRUE(CostGrowsLinearly(40, [](std::size_t n) {
    LoadedPort port;
    const auto apply = [&port](coord::CommandBody body) {
      return port.group.ApplyCommand(coord::EncodeCommand({{}, std::move(body)}));
    };
    apply(coord::LeaseGrantRequest{1, 10});
    std::vector<Revision> tokens;
    for (std::size_t i = 0; i < n; ++i) {
      apply(coord::AddGuard{NumberedPath("lock", i), coord::GuardedKeyOf("/a")});
      apply(coord::AcquireLock{.lock = NumberedPath("lock", i), .owner = "o", .session = 1});
      tokens.push_back(port.machine->revision());
    }
    return port.CostOfWrite(MultiFrame(2 * n, [&](std::size_t i, JuteWriter& out) {
      i < n ? AddCheck(out, "/quorate-fence-" + std::to_string(tokens[i])) : AddCreate(out, NumberedPath("/a/", i));
    }));
  }));
}

TEST(ZooKeeperCostTest, EventDoesNotVisitNonRecursiveWatchesOfAncestors) {
  EXPECT_TRUE(CostStaysFlat(1'000, [](std::size_t n) {
    WatchTable table;
    table.Add("/", 0, kWatchRecursive);
    for (ConnectionId id = 1; id <= n; ++id) table.Add("/a", id, kWatchOnce);
    std::vector<ConnectionId> notified;
    const Cost cost = MeasureCost([&] {
      for (int i = 0; i < 200; ++i) table.Fire("/a/b", &notified);
    });
    EXPECT_EQ(notified, std::vector<ConnectionId>(200, 0));
    return cost;
  }));
}

TEST(ZooKeeperCostTest, RequestsOnManyZnodesAreLinear) {
  const auto make_frame = [](Op op) {
    return Frame([op](JuteWriter& out) { out.Int(1).Int(op).Buffer("/a").Int(1 << 30); });
  };
  for (const Op op :
       {Op::kGetChildren, Op::kGetChildren2, Op::kGetEphemerals, Op::kRemoveRecursive, Op::kCloseSession}) {
    EXPECT_TRUE(CostGrowsLinearly(100, [&](std::size_t n) { return LoadedPort(n).CostOfRead(make_frame(op)); }))
        << static_cast<int>(op);
  }
  EXPECT_TRUE(CostGrowsLinearly(100, [](std::size_t n) {
    return LoadedPort(n).CostOfRead(Frame([n](JuteWriter& out) {
      out.Int(1).Int(Op::kSetWatches2).Long(1 << 30);
      for (int list = 0; list < 5; ++list) {
        out.Count(n);
        for (std::size_t i = 0; i < n; ++i) out.Buffer(NumberedPath(list == 1 ? "/absent" : "/a/", i));
      }
    }));
  }));
}

TEST(ZooKeeperCostTest, ShortReadCostIsIndependentOfZnodeCount) {
  EXPECT_TRUE(CostStaysFlat(100, [](std::size_t n) {
    LoadedPort port(n);
    port.Write(MultiFrame(n, [](std::size_t i, JuteWriter& out) {
      AddCreate(out, NumberedPath("/p", i));
      AddCreate(out, NumberedPath("/p", i) + "/child");
    }));
    std::string reads;
    for (int i = 0; i < 50; ++i) {
      reads += ReadFrame(Op::kGetAllChildrenNumber, "/") + ReadFrame(Op::kGetEphemerals, "/none") +
               ReadFrame(Op::kExists, "/a") + ReadFrame(Op::kGetData, "/a");
    }
    return port.CostOfRead(reads);
  }));
}

TEST(ZooKeeperCostTest, RepeatedFilteredListInMultiReadHasLinearCost) {
  EXPECT_TRUE(CostGrowsLinearly(100, [](std::size_t n) {
    const auto persistent_children = [](std::size_t, JuteWriter& out) {
      out.MultiHeader(Op::kFilteredList).Buffer("/a").Bool(false).Bool(true);
    };
    return LoadedPort(n).CostOfRead(MultiFrame(n, persistent_children, Op::kMultiRead));
  }));
}

// Returns a multiRead that asks `count` times for the value and the children of /a.
std::string RepeatedReadsFrame(std::size_t count) {
  const auto value_and_children = [](std::size_t, JuteWriter& out) {
    out.MultiHeader(Op::kGetData).Buffer("/a").Bool(false).MultiHeader(Op::kGetChildren).Buffer("/a").Bool(false);
  };
  return MultiFrame(count, value_and_children, Op::kMultiRead);
}

TEST(ZooKeeperCostTest, AMultiReadAboveTheAnswerLimitIsRefusedWithoutBuildingItsAnswer) {
  Options options = LoadOptions();
  options.response_bytes_max = 32 << 20;
  LoadedPort port(5'000, options);
  port.Write(MultiFrame(1, [](std::size_t, JuteWriter& out) {
    out.MultiHeader(Op::kSetData).Buffer("/a").Buffer(std::string(50'000, 'v')).Int(-1);
  }));
  std::string answer;
  const Cost cost = MeasureCost([&] { answer = port.client.Exchange(RepeatedReadsFrame(1'000)); });
  EXPECT_EQ(JuteReader(std::string_view(answer).substr(16)).Int(), static_cast<int>(Code::kMarshalling));
  EXPECT_LT(cost.peak_bytes, 1 << 20);
}

// ---- Many long responses

constexpr std::size_t kLongValueBytes = 300'000;

struct ManyReaders : LoadedPort {
  explicit ManyReaders(std::uint64_t buffered_bytes_max) : LoadedPort(0, OptionsWithBufferLimit(buffered_bytes_max)) {
    Write(CreateFrame("/long", std::string(kLongValueBytes, 'v')));
    for (int i = 0; i < 30; ++i) readers.emplace_back(*this);
  }
  static Options OptionsWithBufferLimit(std::uint64_t bytes) {
    Options options;
    options.buffered_bytes_max = bytes;
    return options;
  }
  // Drains the output of all readers, and returns its total size.
  std::size_t ReadAll() {
    std::size_t bytes = 0;
    for (TestClient& reader : readers) {
      reader.connection->ProcessPendingInput();
      bytes += reader.connection->output().size();
      reader.connection->OnSent(reader.connection->output().size());
    }
    return bytes;
  }

  std::deque<TestClient> readers;
};

TEST(ZooKeeperLongReadsTest, ResponseBytesPerTurnAreLimitedEvenBehindWrites) {
  const std::string read = ReadFrame(Op::kGetData, "/long");
  const std::string write = MultiFrame(1, [](std::size_t, JuteWriter& out) { AddSet(out, "/a"); });
  const std::string reads_between_writes = write + read + read + write;
  for (const std::string& requests : {read + read, reads_between_writes}) {
    ManyReaders port(512 << 20);
    for (TestClient& reader : port.readers) reader.connection->Receive(requests);
    std::size_t total_bytes = 0;
    for (int turn = 0; turn < 1'000; ++turn) {
      const std::size_t bytes = port.ReadAll();
      EXPECT_LT(bytes, ReadScheduler::kWorkPerTurn + 2 * kLongValueBytes);
      total_bytes += bytes;
      if (port.executor.waiting() > 0) port.executor.RunFirst();
    }
    EXPECT_EQ(total_bytes / kLongValueBytes, 2 * port.readers.size());
  }
}

TEST(ZooKeeperLongReadsTest, UnderMemoryPressureLongReadsWaitAndShortReadsProceed) {
  ManyReaders port(3 << 20);
  for (TestClient& reader : port.readers) reader.connection->Receive(ReadFrame(Op::kGetData, "/long"));
  port.executor.RunDue();
  EXPECT_NE(port.client.Exchange(ReadFrame(Op::kGetData, "/a")), "");
  std::size_t total_bytes = 0;
  for (std::size_t bytes = 1; bytes > 0; port.executor.RunDue()) total_bytes += bytes = port.ReadAll();
  EXPECT_EQ(total_bytes / kLongValueBytes, port.readers.size());
  for (const TestClient& reader : port.readers) EXPECT_FALSE(reader.connection->closed());
}

TEST(ZooKeeperLongReadsTest, WaitingReaderKeepsSessionAndStalledClientsAreDropped) {
  ManyReaders port(3 << 20);
  for (TestClient& reader : port.readers) reader.connection->Receive(ReadFrame(Op::kGetData, "/long"));
  const Connection& last = *port.readers.back().connection;
  for (int seconds = 0; last.output().empty(); ++seconds) {
    ASSERT_LT(seconds, 200);
    port.AdvanceTime(kSecond);
    port.group.ApplyCommand(
        coord::EncodeCommand({{}, coord::ExpireRequest{{static_cast<std::int64_t>(last.session().value)}}}));
    ASSERT_FALSE(last.closed());
  }
  EXPECT_TRUE(port.readers.front().connection->dropped());
}

TEST(ZooKeeperLongReadsTest, WaitingReadSetsNoWatchAndDoesNotSeeLaterWrite) {
  ManyReaders port(3 << 20);
  for (TestClient& reader : port.readers) reader.connection->Receive(ReadFrame(Op::kGetData, "/long"));
  std::string answers =
      port.client.Exchange(CreateFrame("/b") + ReadFrame(Op::kGetData, "/long", true) + DeleteFrame("/long"));
  EXPECT_EQ(port.service.watches().data.size(), 0U);
  while (port.ReadAll() > 0) port.executor.RunDue();
  answers += port.client.Exchange({});
  EXPECT_GT(answers.size(), kLongValueBytes);
  EXPECT_FALSE(port.machine->znodes().tree().Find("/long").has_value());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
