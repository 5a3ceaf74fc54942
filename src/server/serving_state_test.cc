// Tests every serving state against every port. The real frontends run on a real GroupBackend, without sockets.
#include "coord/serving_state.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "base/time_units.h"
#include "frontend/consul/api_testing.h"
#include "frontend/dns/directory_testing.h"
#include "frontend/dns/responder.h"
#include "frontend/etcd/testing/frontend_fixture.h"
#include "frontend/zookeeper/port_testing.h"
#include "server/consul/dns/catalog_directory.h"

namespace quorate::server {
namespace {

using coord::ServingState;

// Uses the replica's own facts where the fake group has them, so that the leader is hidden as it is in a real node.
void EnterServingState(ServingState state, host::FakeGroup& group, host::GroupBackend& backend) {
  const std::map<ServingState, replica::AsideReason> aside_reasons = {
      {ServingState::kAwaitsSnapshot, replica::AsideReason::kSnapshot},
      {ServingState::kDiskDegraded, replica::AsideReason::kDisk},
      {ServingState::kLacksMemory, replica::AsideReason::kMemory},
      {ServingState::kCatchingUp, replica::AsideReason::kCatchingUp}};
  if (aside_reasons.contains(state)) {
    group.aside = aside_reasons.at(state);
  } else if (state == ServingState::kQuarantined) {
    group.is_quarantined = true;
  } else if (state == ServingState::kLoadingSnapshot) {
    group.current_status.installing = true;
  } else if (state == ServingState::kDeleted) {
    backend.SetDeleted(true);
  } else {
    backend.SetNodeState(state);
  }
  EXPECT_EQ(backend.cluster().serving_state, state);
}

// Each method makes one request, and returns a word for the outcome.
class PortsInState {
 public:
  explicit PortsInState(ServingState state) : state_(state) {
    node_.member.catch_up_state.OnReadBarrierPassed();
    EnterServingState(state, node_.member.group, node_.backend);
  }

  std::string EtcdWatch() {
    frontend::etcd::FakeCall call;
    const std::unique_ptr<net::CallHandler> handler = etcd_.Open("/etcdserverpb.Watch/Watch", call);
    node_.RunUntilIdle();
    const bool refused = call.finished.has_value();
    handler->OnDone();
    return refused ? "refused" : "open";
  }

  std::string Probe(const std::string& path) {
    net::HttpRequest request;
    request.method = "GET";
    request.target = path;
    const auto status = std::make_shared<int>(0);
    etcd_.Handle(request, [status](const net::HttpResponse& response) { *status = response.status; });
    node_.RunUntilIdle();
    return std::to_string(*status);
  }

  // No barrier passes, so only a read from the local state can say that the key is missing.
  std::string ConsulStaleRead() {
    node_.member.group.fate = replica::Fate::kNoLeader;
    const int status = node_.RoundTrip("GET kv/missing?stale").status;
    node_.member.group.fate = replica::Fate::kApplied;
    return status == 404 ? "answered" : "refused";
  }

  std::string DnsQuery() {
    consul::CatalogDirectory directory(node_.member.machine->consul(), node_.api.acl_resolver(),
                                       {"dc1", "n1", frontend::consul::TestApi::kMaster, false, node_.backend});
    const frontend::dns::Settings settings;
    frontend::dns::Responder responder(settings, directory, /*seed=*/1);
    std::string response;
    responder.AnswerOnStream(frontend::dns::MakeQuery("missing.service.consul", frontend::dns::Type::kA), {},
                             &response);
    return responder.counters().answers.contains(frontend::dns::Code::kServerFailure) ? "refused" : "answered";
  }

  std::string ZooKeeperMode(bool has_leader) const {
    using Mode = frontend::zookeeper::Service::Mode;
    frontend::zookeeper::Options options;
    options.read_only_mode = true;
    frontend::zookeeper::TestPort port(options);
    EnterServingState(state_, port.group, port.backend);
    if (!has_leader) port.group.current_status.leadership.leader.reset();
    port.AdvanceTime(options.leaderless_grace_ns + kSecond);

    if (port.service.mode() == Mode::kDown) return "down";
    return port.service.mode() == Mode::kReadOnly ? "ro" : "rw";
  }

  std::string Backup() { return node_.backend.OpenSnapshot(coord::SnapshotFormat::kEtcd).ok() ? "saved" : "refused"; }

 private:
  const ServingState state_;
  frontend::consul::TestApi node_;
  frontend::etcd::EtcdFrontend etcd_{node_.backend, node_.member.executor, node_.random};
};

TEST(ServingStateTest, EveryPortFollowsTheState) {
  struct Row {
    std::string etcd_watch, zookeeper, zookeeper_without_leader, consul_stale, dns, health, backup;
  };
  // A node that keeps its ports closed can show its etcd frontend only on the admin socket.
  const Row closed{"open", "down", "down", "refused", "refused", "503", "refused"};
  const Row closed_with_data{"open", "down", "down", "refused", "refused", "503", "saved"};
  const Row serving{"open", "rw", "ro", "answered", "answered", "200", "saved"};
  const Row aside{"refused", "ro", "ro", "answered", "answered", "503", "refused"};
  const std::map<ServingState, Row> table = {
      {ServingState::kServing, serving},
      {ServingState::kStarting, closed},
      {ServingState::kAwaitsReplacement, closed},
      {ServingState::kAwaitsConvertedData, closed},
      {ServingState::kServerListConflict, closed_with_data},
      {ServingState::kQuarantined, closed},
      {ServingState::kDeleted, closed_with_data},
      {ServingState::kJoining, {"refused", "rw", "down", "refused", "refused", "503", "refused"}},
      {ServingState::kNotVoter, serving},
      {ServingState::kLoadingSnapshot, {"open", "rw", "ro", "answered", "answered", "200", "refused"}},
      {ServingState::kAwaitsSnapshot, aside},
      {ServingState::kDiskDegraded, aside},
      {ServingState::kLacksMemory, aside},
      {ServingState::kCatchingUp, aside},
  };

  for (const ServingState state : coord::AllServingStates()) {
    SCOPED_TRACE(std::string(coord::RulesOf(state).name));
    ASSERT_TRUE(table.contains(state));
    const Row& expected = table.at(state);
    PortsInState ports(state);

    EXPECT_EQ(ports.EtcdWatch(), expected.etcd_watch);
    EXPECT_EQ(ports.ZooKeeperMode(/*has_leader=*/true), expected.zookeeper);
    EXPECT_EQ(ports.ZooKeeperMode(/*has_leader=*/false), expected.zookeeper_without_leader);
    EXPECT_EQ(ports.ConsulStaleRead(), expected.consul_stale);
    EXPECT_EQ(ports.DnsQuery(), expected.dns);
    EXPECT_EQ(ports.Probe("/health"), expected.health);
    EXPECT_EQ(ports.Probe("/readyz/linearizable_read"), expected.health);
    EXPECT_EQ(ports.Probe("/livez"), "200");
    EXPECT_EQ(ports.Backup(), expected.backup);
  }
}

}  // namespace
}  // namespace quorate::server
