// Fuzzes the ZooKeeper client protocol, down to the znode tree, while a second client watches all znodes. The first
// byte of the input selects how many bytes arrive at a time.
#include "frontend/zookeeper/port_testing.h"
#include "fuzz/target.h"

namespace quorate::fuzz {

namespace zk = frontend::zookeeper;
using zk::Op;

std::vector<std::string> Seeds() {
  const auto request = [](Op op, auto body) {
    return zk::Frame([&](zk::JuteWriter& out) { body(out.Int(1).Int(op)); });
  };
  const coord::Acl acl{{31, {"auth", ""}}, {1, {"ip", "10.0.0.0/8"}}, {2, {"digest", "a:b"}}};
  const std::string prefix = "\x3f" + zk::ConnectFrame() + zk::CreateFrame("/a") + zk::CreateFrame("/a/", "data", 3);
  std::vector<std::string> seeds{
      prefix + request(Op::kAuth, [](auto& out) { out.Int(0).Buffer("digest").Buffer("ann:secret"); }) +
          request(Op::kSetAcl, [&](auto& out) { out.Buffer("/a").Acl(acl).Int(-1); }) +
          zk::ReadFrame(Op::kGetAcl, "/a"),
      prefix + request(Op::kMulti,
                       [](auto& out) {
                         out.MultiHeader(Op::kCreateTtl).Buffer("/t").Buffer(std::nullopt).Acl({}).Int(5).Long(9);
                         out.MultiHeader(Op::kSetData).Buffer("/t").Buffer("x").Int(0);
                         out.MultiHeader(Op::kRemoveRecursive).Buffer("/a").Int(9);
                         out.MultiHeader(Op::kCheck).Buffer("/quorate-fence-1").Int(-1).MultiEnd();
                       }),
      prefix +
          request(Op::kMultiRead, [](auto& out) { out.MultiHeader(Op::kGetData).Buffer("/a").Bool(false).MultiEnd(); }),
      prefix +
          request(Op::kSetWatches2,
                  [](auto& out) {
                    out.Long(2);
                    for (int list = 0; list < 5; ++list) out.Int(2).Buffer("/a").Buffer("/b");
                  }) +
          zk::CreateFrame("/b") + zk::DeleteFrame("/b"),
      prefix + zk::CreateFrame("/zookeeper/quota/a") + zk::CreateFrame("/zookeeper/quota/a/zookeeper_stats") +
          zk::CreateFrame("/zookeeper/quota/a/zookeeper_limits", "count=1,bytes=1=;countHardLimit=3") +
          zk::CreateFrame("/a/b")};
  for (const Op op :
       {Op::kExists, Op::kGetChildren2, Op::kFilteredList, Op::kGetEphemerals, Op::kGetAllChildrenNumber, Op::kSync,
        Op::kSasl, Op::kReconfig, Op::kAddWatch, Op::kRemoveWatches, Op::kWhoAmI, Op::kCloseSession}) {
    seeds.push_back(prefix + request(op, [](auto& out) { out.Buffer("/a").Int(1); }));
  }
  return seeds;
}

void Run(std::string_view input) {
  if (input.empty()) return;
  zk::Options options;
  options.ttl_nodes = options.enforce_quotas = options.clickhouse_operations = true;
  zk::TestPort port(options);
  zk::TestClient watcher(port);
  watcher.Exchange(zk::Frame([](zk::JuteWriter& out) { out.Int(1).Int(Op::kAddWatch).Buffer("/").Int(1); }));
  zk::TestClient client(port, "");
  const std::size_t chunk_bytes = 8 * static_cast<std::size_t>(static_cast<unsigned char>(input[0])) + 1;
  for (std::size_t at = 1; at < input.size(); at += chunk_bytes) {
    const std::string replies = client.Exchange(input.substr(at, chunk_bytes));
    zk::JuteReader frames(replies);
    while (!frames.rest().empty()) frames.String();
    CHECK(frames.ok()) << "an answer is no whole frame";
  }
  CHECK(client.connection->wants_input() && client.connection->outstanding() == 0) << "a request is not answered";
  client.connection->Drop();
  watcher.connection->Drop();
  for (const auto& [name, count] : port.service.accounts()) CHECK(count == 0) << name << ": " << count;
}

}  // namespace quorate::fuzz
