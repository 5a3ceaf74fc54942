#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "frontend/consul/responses_testing.h"
#include "frontend/consul/routes/archive_testing.h"

namespace quorate::frontend::consul {
namespace {

TEST(ConsulSnapshotTest, SnapshotReportsItsIndexAndSize) {
  TestApi server;
  server.Apply({Op(Verb::kImport, Entry{.key = "a", .modify_index = 100})});
  const net::HttpResponse saved = server.RoundTrip("GET snapshot");
  EXPECT_EQ(saved.status, 200);
  EXPECT_EQ(ResponseHeader(saved, "X-Consul-Index"), "100");
  const Archive archive = ReadArchive(saved.body).value();
  EXPECT_EQ(archive.meta, R"({"Version":1001,"ID":"quorate-100","Index":100,"Term":0,"Size":)" +
                              std::to_string(archive.state.size()) + "}");
}

TEST(ConsulSnapshotTest, RestoreReplacesTheStateRaisesItsIndexesAndRegistersTheLocalNode) {
  TestApi source, target([](Options& options, ApiContext&) { options.node = "n2"; });
  source.Apply({Op(Verb::kImport, Entry{.key = "a", .value = "v", .create_index = 50, .modify_index = 100})});
  ExpectResponses(target,
                  {{"PUT kv/old", "", "200 true"},
                   {"PUT snapshot", source.RoundTrip("GET snapshot").body, "200 "},
                   {"GET kv/?recurse", "",
                    R"(200 [{"LockIndex":0,"Key":"a","Flags":0,"Value":"dg==","CreateIndex":50,"ModifyIndex":101}])"}});
  EXPECT_EQ(FieldOfEachItem(target.RoundTrip("GET catalog/nodes"), "Node"), (Strings{"n1", "n2"}));
}

TEST(ConsulSnapshotTest, DamagedOrForeignSnapshotIsRefused) {
  TestApi server;
  ExpectResponses(
      server,
      {{"PUT snapshot", std::string(1 << 20, 'x'), "500 failed to decompress snapshot..."},
       {"PUT snapshot", WriteArchive({"{}", "raft"}), "400 quorate: cannot read the state in this snapshot..."},
       {"PUT snapshot", WriteArchive({"{}", "quorate consul state\nx"}), "400 quorate: these are no operations..."}});
}

TEST(ConsulSnapshotTest, SnapshotAboveOneCommandIsRestored) {
  TestApi source, target;
  for (const std::string& key : Numbered(17, "k#"))
    source.Apply({Op(Verb::kSet, Entry{key, std::string(1 << 20, 'v')})});
  EXPECT_EQ(target.RoundTrip("PUT snapshot", source.RoundTrip("GET snapshot").body).status, 200);
  EXPECT_EQ(target.store().count<Entry>(), 17U);
}

TEST(ConsulSnapshotTest, StagedPartsAreNotSavedAndARestoreThatLostOneChangesNothing) {
  TestApi server;
  const auto stage = [&server](const std::string& id, std::uint64_t number) {
    server.Apply({Op(Verb::kStage, Note{id, EncodeOperations({Op(Verb::kImport, Entry{id})}).operations, number})});
  };
  const std::string before = server.RoundTrip("GET snapshot").body;
  stage("slow", 0);
  stage("fast", 0);
  EXPECT_EQ(server.RoundTrip("GET snapshot").body, before);
  EXPECT_TRUE(server.Apply({Op(Verb::kRestore, Note{"fast", "", 1})}).failures.empty());
  stage("slow", 1);
  EXPECT_FALSE(server.Apply({Op(Verb::kRestore, Note{"slow", "", 2})}).failures.empty());
  EXPECT_NE(server.store().Find<Entry>("fast"), nullptr);
  EXPECT_EQ(server.store().Find<Entry>("slow"), nullptr);
}

TEST(ConsulSnapshotTest, LargeExportWaitsForItsClientIgnoresLaterWritesAndCanBeImported) {
  TestApi source, target;
  source.Apply({Op(Verb::kSet, Entry{"a", std::string(600 << 10, 'v')}), Op(Verb::kSet, Entry{"b"})});
  TestExchange exported;
  exported.has_capacity = false;
  source.Open(&exported, "GET quorate/import");
  source.member.executor.RunDue();
  EXPECT_FALSE(exported.result);
  source.Apply({Op(Verb::kDelete, Entry{"b"}), Op(Verb::kSet, Entry{"c"})});
  exported.has_capacity = true;
  exported.handler->OnWritable();
  source.RunUntilIdle();
  ExpectResponses(target, {{"PUT kv/old", "", "200 true"},
                           {"PUT quorate/import", exported.result.value().body, "200 "},
                           {"GET kv/?keys", "", R"(200 ["a","b","old"])"}});
}

TEST(ConsulSnapshotTest, ImportAcceptsOnlyTheVerbsOfAnImport) {
  TestApi server;
  Operations operations{Op(Verb::kClear, TopicMark()), Op(Verb::kRaiseIndex, TopicMark{"", 9}),
                        Op(Verb::kImport, Entry{"a"}), Op(Verb::kErase, Entry{"b"}), Op(Verb::kRenew, Session{"s"})};
  ExpectResponses(server, {{"PUT quorate/import", EncodeOperations(operations).operations, "200 "}});
  operations.push_back(Op(Verb::kSet, Entry{"c"}));
  ExpectResponses(server, {{"PUT quorate/import", EncodeOperations(operations).operations,
                            "400 quorate: this is no operation of an import"},
                           {"GET kv/?keys", "", R"(200 ["a"])"}});
}

}  // namespace
}  // namespace quorate::frontend::consul
