// The demo's scenario that kills the coordinator of a transaction between its two phases.
//
// n1 coordinates, the space `eu` has its only replica on n2, and `us` has its only replica on n3. Pausing n3 holds the
// transaction after eu has voted. The demo then kills n1 and resumes n3.
#include <csignal>
#include <future>

#include "cli/local/demo.h"
#include "quorate/spaces.pb.h"
#include "quorate/transactions.pb.h"
#include "toolkit/interrupt.h"

namespace quorate::cli::demo {
namespace {

using Effect = client::EtcdClient::Effect;

constexpr std::size_t kCoordinator = 0, kEuNode = 1, kUsNode = 2;
constexpr char kBalanceKey[] = "balance";
// A coordinator withdraws a transaction if a space does not vote for two seconds. It must be killed well before that.
constexpr auto kKillDeadline = std::chrono::seconds(1);
constexpr auto kBlockedReadTimeout = std::chrono::seconds(3);

Status CreateSpace(Demo& demo, const std::string& name, std::size_t node) {
  v1::SpaceRequest request;
  request.set_name(name);
  request.set_nodes(demo.cluster().nodes()[node].name);
  v1::SpaceResponse response;
  return Retry([&] {
    const Status status = demo.Connect(node)->Invoke("/quorate.v1.Spaces/Create", request, &response, Effect::kWrite);
    return status.code() == StatusCode::kAlreadyExists ? Status::Ok() : status;
  });
}

// Writes the balances of both spaces in one transaction.
Status SetBalances(client::EtcdClient& client, int eu, int us, bool classic) {
  v1::RunRequest request;
  request.set_classic(classic);
  request.set_revisions(true);  // Waits until both spaces have written, so that no lock of this transaction remains.
  for (const auto& [space, balance] : {std::pair("eu", eu), std::pair("us", us)}) {
    v1::Part& part = *request.add_parts();
    part.set_space(space);
    etcdserverpb::PutRequest& put = *part.add_success()->mutable_request_put();
    put.set_key(kBalanceKey);
    put.set_value(std::to_string(balance));
  }
  v1::RunResponse response;
  return client.Invoke(client::path::kTransactionsRun, request, &response, Effect::kWrite);
}

// Makes the node of `eu` the leader of the cluster, so that pausing and killing the other nodes causes no election.
Status MoveLeaderToEuNode(Demo& demo) {
  ASSIGN_OR_RETURN(const std::size_t leader, demo.FindLeader());
  if (leader == kEuNode) return Status::Ok();
  ASSIGN_OR_RETURN(const etcdserverpb::StatusResponse target, demo.Connect(kEuNode)->MemberStatus());
  etcdserverpb::MoveLeaderRequest request;
  request.set_targetid(target.header().member_id());
  return demo.Connect(leader)->MoveLeader(request).status();
}

bool HasLockedKeys(client::EtcdClient& space) {
  v1::ListHeldResponse held;
  return space.Invoke(client::path::kTransactionsListHeld, v1::ListHeldRequest(), &held, Effect::kRead).ok() &&
         !held.parts().empty();
}

// Starts a transfer, and kills the coordinator once eu has voted. On a slow machine this can miss its moment. It then
// fails, leaves all nodes running, and may be retried.
Status KillCoordinatorDuringTransfer(Demo& demo, bool classic) {
  LocalCluster& cluster = demo.cluster();
  const auto coordinator = demo.Connect(kCoordinator, {}, std::chrono::seconds(5));
  const auto eu = demo.Connect(kEuNode, "eu", kKillDeadline);
  RETURN_IF_ERROR(MoveLeaderToEuNode(demo));
  RETURN_IF_ERROR(SetBalances(*coordinator, 100, 0, classic));

  cluster.Signal(kUsNode, SIGSTOP);
  const Clock::time_point deadline = Clock::now() + kKillDeadline;
  // The future's destructor waits until the call has failed or finished.
  const auto transfer = std::async(std::launch::async, SetBalances, std::ref(*coordinator), 70, 30, classic);
  bool voted = false;
  while (!voted && Clock::now() < deadline) voted = HasLockedKeys(*eu);
  if (voted) cluster.Kill(kCoordinator);
  const bool in_time = voted && Clock::now() < deadline;
  cluster.Signal(kUsNode, SIGCONT);
  if (in_time) return Status::Ok();
  if (voted) RETURN_IF_ERROR(cluster.Restart(kCoordinator));
  return Status::Unavailable("this machine is too slow to kill the coordinator between the two phases");
}

// Waits until both balances can be read, and confirms that the transfer happened in both spaces or in neither.
Status ConfirmAtomicOutcome(Demo& demo, Clock::time_point since, const std::string& after_what) {
  Result<mvccpb::KeyValue> eu = Status::Unavailable("not read"), us = eu;
  RETURN_IF_ERROR(Retry([&] { return (eu = GetKey(*demo.Connect(kEuNode, "eu"), kBalanceKey)).status(); }));
  RETURN_IF_ERROR(Retry([&] { return (us = GetKey(*demo.Connect(kUsNode, "us"), kBalanceKey)).status(); }));
  const bool committed = eu->value() == "70" && us->value() == "30";
  const bool aborted = eu->value() == "100" && us->value() == "0";
  return Confirm(committed || aborted, FormatElapsed(Clock::now() - since) + " after " + after_what +
                                           ", the transfer is " + (committed ? "committed" : "aborted") +
                                           " in both spaces: eu = " + eu->value() + ", us = " + us->value() + ".");
}

}  // namespace

Status ShowCommit(Demo& demo) {
  RETURN_IF_ERROR(demo.UseCluster());
  RETURN_IF_ERROR(CreateSpace(demo, "eu", kEuNode));
  RETURN_IF_ERROR(CreateSpace(demo, "us", kUsNode));
  Narrate("The space eu on n2 has a balance of 100, and us on n3 has 0. n1 coordinates a transfer of 30.");

  Narrate("Classic two-phase commit: n1 gets kill -9 after eu has voted, and before the decision.");
  RETURN_IF_ERROR(Retry([&demo] { return KillCoordinatorDuringTransfer(demo, /*classic=*/true); }));
  const bool readable = GetKey(*demo.Connect(kEuNode, "eu", kBlockedReadTimeout), kBalanceKey).ok();
  if (Interrupted() != 0) return {StatusCode::kCancelled, "interrupted"};
  RETURN_IF_ERROR(Confirm(!readable && HasLockedKeys(*demo.Connect(kEuNode, "eu")),
                          "Three seconds later the balance is still locked. Only n1 may decide, so everyone waits."));
  const Clock::time_point restarted = Clock::now();
  RETURN_IF_ERROR(demo.cluster().Restart(kCoordinator));
  RETURN_IF_ERROR(ConfirmAtomicOutcome(demo, restarted, "n1 is restarted"));

  Narrate("Quorate's commit: the votes are the decision. n1 is killed at the same moment, and stays down.");
  RETURN_IF_ERROR(Retry([&demo] { return KillCoordinatorDuringTransfer(demo, /*classic=*/false); }));
  return ConfirmAtomicOutcome(demo, Clock::now(), "the kill");
}

}  // namespace quorate::cli::demo
