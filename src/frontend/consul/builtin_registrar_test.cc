#include "frontend/consul/builtin_registrar.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "coord/errors.h"
#include "frontend/consul/group_client_testing.h"
#include "frontend/consul/responses_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulRegistrarTest : public testing::Test {
 protected:
  ConsulRegistrarTest() {
    server.api.group().members = [this] { return members; };
  }
  // Returns the number of proposals that the reconciliation made.
  int Reconcile() {
    const int before = server.member.group.proposals;
    result.reset();
    server.api.registrar().WhenRegistered([this](const Status& status) { result = status; });
    for (int task = 0; task < 100 && !result; ++task) server.member.executor.RunFirst();
    EXPECT_TRUE(result);
    return server.member.group.proposals - before;
  }
  void AddMemberNode(const std::string& name, const std::string& id) {
    server.Apply({Op(Verb::kSet, Node{name, id}), Op(Verb::kSet, Service{name, kConsulService, kConsulService})});
  }
  Strings NodesIn(const std::string& path) { return FieldOfEachItem(server.RoundTrip("GET " + path), "Node"); }

  std::vector<Member> members{{ReplicaId(1), "n1", "h1"}, {ReplicaId(2), "n2", "h2"}};
  std::optional<Status> result;
  TestApi server;
};

TEST_F(ConsulRegistrarTest, OutdatedFieldOfTheLocalNodeIsRestored) {
  const Node original = *server.store().Find<Node>("n1");
  const auto fields = [](const Node& node) { return std::tie(node.id, node.address, node.datacenter, node.meta); };
  EXPECT_EQ(Reconcile(), 0);
  std::vector<Node> outdated(4, original);
  outdated[0].id.clear();
  outdated[1].address = "192.0.2.9";
  outdated[2].datacenter = "old";
  outdated[3].meta.push_back({"rack", "old"});
  for (const Node& node : outdated) {
    server.Apply({Op(Verb::kImport, node)});
    EXPECT_EQ(Reconcile(), 1);
    EXPECT_EQ(fields(*server.store().Find<Node>("n1")), fields(original));
  }
}

TEST_F(ConsulRegistrarTest, ImportedNodeKeepsItsIdAndGetsBackItsServiceAndHealth) {
  server.Apply({Op(Verb::kImport, Node{"n1", "imported"}), Op(Verb::kDelete, Service{"n1", kConsulService}),
                Op(Verb::kSet, Check{"n1", kSerfHealth, "", kCritical})});
  EXPECT_EQ(Reconcile(), 1);
  EXPECT_EQ(FieldOfEachItem(server.RoundTrip("GET catalog/service/consul"), "ID"), Strings{"imported"});
  EXPECT_EQ(NodesIn("health/state/passing"), Strings{"n1"});
}

TEST_F(ConsulRegistrarTest, RecordThatCannotBeAddedEndsTheReconciliationAfterThreeAttempts) {
  server.Apply({Op(Verb::kErase, Policy{kManagementPolicy}), Op(Verb::kSet, Policy{"other", "global-management"})});
  EXPECT_EQ(Reconcile(), 3);
}

TEST_F(ConsulRegistrarTest, FailedProposalIsReportedAndTheMemberStaysRegistered) {
  server.Apply({Op(Verb::kDelete, Node{"n1"})});
  server.member.group.fate = replica::Fate::kTimedOut;
  EXPECT_EQ(Reconcile(), 1);
  EXPECT_EQ(result.value().message(), "leadership lost while committing log");
  EXPECT_TRUE(server.api.registrar().registered());
}

TEST_F(ConsulRegistrarTest, UnreachableMemberHasACriticalCheckUntilItReturns) {
  AddMemberNode("n2", NodeIdOf("n2"));
  for (const bool alive : {false, true}) {
    members[1].alive = alive;
    EXPECT_EQ(Reconcile(), 1);
    EXPECT_EQ(NodesIn("health/state/critical"), alive ? Strings() : Strings{"n2"});
  }
}

TEST_F(ConsulRegistrarTest, RemovedMemberIsDeregisteredButItsNodeStaysWhileInUse) {
  for (const char* name : {"idle", "locking", "serving"}) AddMemberNode(name, NodeIdOf(name));
  AddMemberNode("foreign", "other");
  server.Apply({Op(Verb::kSet, Session{.id = "s", .node = "locking"}), Op(Verb::kSet, Service{"serving", "w", "w"})});
  members[1].name.clear();  // A member that has not published its name might own any of the nodes.
  EXPECT_EQ(Reconcile(), 0);
  members[1].name = "n2";
  server.member.group.current_status.leadership.leader = ReplicaId(2);
  EXPECT_EQ(Reconcile(), 0);
  server.member.group.current_status.leadership.leader = host::kSelf;
  EXPECT_EQ(Reconcile(), 1);
  EXPECT_EQ(NodesIn("catalog/nodes"), (Strings{"foreign", "locking", "n1", "serving"}));
  EXPECT_EQ(NodesIn("catalog/service/consul"), (Strings{"foreign", "n1"}));
}

TEST_F(ConsulRegistrarTest, LocalNodeHasItsAddressesSortedMetadataAndPeerPort) {
  for (const std::string address : {"::1", "host"}) {
    TestApi other([&address](Options& options, ApiContext& context) {
      options.address = address;
      options.node_meta = {{"a", "1"}, {"z", "2"}};
      context.members = [] { return std::vector<Member>{{ReplicaId(2), "n2", "h2"}, {host::kSelf, "n1", "h1", 7}}; };
    });
    const Node& node = *other.store().Find<Node>("n1");
    EXPECT_EQ(node.meta, (Pairs{{"a", "1"}, {"consul-network-segment", ""}, {"z", "2"}}));
    const Pairs of_host{{"lan", "host"}, {"wan", "host"}};
    const Pairs of_ip{{"lan", "::1"}, {"lan_ipv6", "::1"}, {"wan", "::1"}, {"wan_ipv6", "::1"}};
    EXPECT_EQ(node.tagged_addresses, address == "host" ? of_host : of_ip);
    EXPECT_EQ(other.store().All<Service>().first()->port, 7);
  }
  EXPECT_EQ(server.store().All<Service>().first()->port, 0);
}

TEST_F(ConsulRegistrarTest, BuiltinAclRecordsDependOnTheOptions) {
  const auto policies_tokens_notes = [](const TestApi& of) {
    return std::tuple(of.store().count<Policy>(), of.store().count<Token>(), of.store().count<Note>());
  };
  const TestApi disabled([](Options& options, ApiContext&) { options.acl.enabled = false; });
  const TestApi without_master([](Options& options, ApiContext&) { options.acl.master_token.clear(); });
  EXPECT_EQ(policies_tokens_notes(TestApi()), std::tuple(2U, 2U, 1U));
  EXPECT_EQ(policies_tokens_notes(without_master), std::tuple(2U, 1U, 0U));
  EXPECT_EQ(policies_tokens_notes(disabled), std::tuple(0U, 0U, 0U));
}

TEST_F(ConsulRegistrarTest, ReadOnlyPolicyAllowsNoWriteAndIsNotAddedIfItsIdOrNameIsTaken) {
  server.Apply({Op(Verb::kSet, Token{"reader", "reader", "", {{kReadOnlyPolicy}}})});
  ExpectResponses(server, {{"GET kv/a", "", "404 "}, {"PUT kv/a", "", "403 Permission denied"}}, "reader");
  server.Apply({Op(Verb::kSet, Policy{kReadOnlyPolicy, "renamed"})});
  EXPECT_EQ(Reconcile(), 0);
  server.Apply({Op(Verb::kErase, Policy{kReadOnlyPolicy}), Op(Verb::kSet, Policy{"own", kReadOnlyPolicyName})});
  EXPECT_EQ(Reconcile(), 0);
}

TEST_F(ConsulRegistrarTest, IncompleteMemberListRemovesNeitherTheLocalNodeNorAllPeers) {
  AddMemberNode("n2", NodeIdOf("n2"));
  while (!members.empty()) {
    members.erase(members.begin());
    EXPECT_EQ(Reconcile(), 0);
  }
}

TEST_F(ConsulRegistrarTest, FirstRegistrationIsOneQuotaFreeProposalThatIsRetriedOnce) {
  AddMemberNode("removed", NodeIdOf("removed"));
  server.Apply({Op(Verb::kErase, Token{kAnonymousToken})});
  server.clock.wall_ns = 42;
  ScriptedBackend backend;
  GroupClient group(backend.ContextOver(server));
  group.members = server.api.group().members;
  BuiltinRegistrar registrar(server.api.options(), group);
  registrar.Reconcile();
  registrar.Reconcile();
  for (int attempt = 0; attempt < 2; ++attempt) {
    ASSERT_EQ(backend.ProposedOperations().size(), 1U);
    EXPECT_EQ(Unpack<Token>(backend.ProposedOperations()[0].record).value().created_ns, 42);
    EXPECT_EQ(std::get<coord::ChangeConsul>(backend.proposals[0].first.body).adds_bytes, 0U);
    backend.FailProposal(coord::errors::LeaderLost());
  }
  EXPECT_TRUE(backend.proposals.empty());
  EXPECT_FALSE(registrar.registered());
}

}  // namespace
}  // namespace quorate::frontend::consul
