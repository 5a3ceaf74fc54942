#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>

#include "base/reason.h"
#include "cli/admin/space/space_command.h"
#include "cli/admin/space/space_print.h"
#include "cli/admin/space/spaces_client.h"
#include "client/retry.h"

namespace quorate::cli::space {
namespace {

constexpr std::chrono::milliseconds kMovePollInterval(50);
constexpr int kStalledPollsMax = 200;
constexpr int kTransferRefusalsMax = 30;

Status BeginMove(const v1::SpaceMove& move, SpacesClient& spaces) {
  v1::SpaceResponse response;
  client::Retry retry({.pause = kMovePollInterval});
  for (int refusals = 0;; retry.Pause()) {
    Status begin_status = spaces.Write("Move", move, &response);
    // A node that has just started may not have reported all of its links yet.
    if (begin_status.reason() == Reason::kBadTransferee && ++refusals < kTransferRefusalsMax) continue;
    // Retry while other moves are in progress. A full disk has the same status code, but is not transient.
    if (begin_status.reason() != Reason::kTooManyMoves) return begin_status;
  }
}

// Waits until the move has finished. There is no overall deadline, because a large replica can take long. Fails after
// kStalledPollsMax consecutive polls in which the space is not moving or the target is unreachable or broken.
Status AwaitMove(const v1::SpaceMove& move, SpacesClient& spaces) {
  client::Retry retry({.pause = kMovePollInterval});
  for (int stalled_polls = 0; stalled_polls < kStalledPollsMax; retry.Pause()) {
    ASSIGN_OR_RETURN(const v1::SpaceInfo space, spaces.Describe(move.name()));
    const auto target = std::find_if(space.copies().begin(), space.copies().end(),
                                     [&](const auto& replica) { return replica.node() == move.to(); });
    if (target == space.copies().end() || space.state() == "deleting") break;
    if (move.leader() ? space.leader() == move.to() : space.state() == "serving" || space.state() == "degraded")
      return Status::Ok();
    if (move.leader()) RETURN_IF_ERROR(BeginMove(move, spaces));
    stalled_polls = space.state() == "moving" && target->role() != "unreachable" && target->role() != "broken" &&
                            target->role() != "degraded"
                        ? 0
                        : stalled_polls + 1;
  }
  return Status::FailedPrecondition("the move to " + move.to() +
                                    " is not making progress: see quorate space describe " + move.name());
}

Status RunMove(const v1::SpaceMove& move, SpacesClient& spaces) {
  if (move.leader() == !move.from().empty())
    return Status::InvalidArgument("specify what to move: either --from NODE or --leader");
  RETURN_IF_ERROR(BeginMove(move, spaces));
  RETURN_IF_ERROR(AwaitMove(move, spaces));
  return spaces.Print(move, MoveText(move));
}

Status ShowBalancePlan(SpacesClient& spaces) {
  v1::BalanceResponse plan;
  RETURN_IF_ERROR(spaces.Read("Balance", v1::ListSpacesRequest(), &plan));
  std::string text;
  for (const v1::SpaceMove& move : plan.moves()) text += MoveText(move);
  return spaces.Print(plan, text + (text.empty() ? "The nodes carry alike.\n" : "Nothing was moved.\n"));
}

bool IsDeleted(const std::string& name, SpacesClient& spaces) {
  const Result<v1::SpaceInfo> space = spaces.Describe(name);
  return space.ok() ? space->state() == "deleting" : space.status().code() == StatusCode::kNotFound;
}

// Moves replicas first, then fetches a new plan that includes leaders, because moving replicas changes some leaders.
// The cluster keeps changing meanwhile, so a rejected move is skipped and does not stop the others.
Status RunBalance(SpacesClient& spaces) {
  v1::BalanceResponse started;
  int skipped = 0;
  const auto skip_if_refused = [&](const v1::SpaceMove& move, const Status& status) {
    if (status.code() != StatusCode::kNotFound && status.code() != StatusCode::kFailedPrecondition) return status;
    if (IsDeleted(move.name(), spaces)) return Status::Ok();
    std::fprintf(stderr, "%s: %s\n", move.name().c_str(), status.message().c_str());
    ++skipped;
    return Status::Ok();
  };
  for (const bool include_leaders : {false, true}) {
    v1::BalanceResponse plan;
    RETURN_IF_ERROR(spaces.Read("Balance", v1::ListSpacesRequest(), &plan));
    const int first = started.moves_size();
    for (const v1::SpaceMove& move : plan.moves()) {
      if (move.leader() && !include_leaders) break;
      if (!spaces.json()) RETURN_IF_ERROR(spaces.Print(move, MoveText(move)));
      const Status begin_status = BeginMove(move, spaces);
      if (begin_status.ok()) *started.add_moves() = move;
      RETURN_IF_ERROR(skip_if_refused(move, begin_status));
    }
    for (int i = first; i < started.moves_size(); ++i)
      RETURN_IF_ERROR(skip_if_refused(started.moves(i), AwaitMove(started.moves(i), spaces)));
  }
  if (skipped != 0) return Status::FailedPrecondition("moves that failed or were skipped: " + std::to_string(skipped));
  return spaces.Print(started, "The nodes carry alike.\n");
}

Status ShowNodes(const v1::FleetPolicyRequest& change, SpacesClient& spaces) {
  Result<v1::ListSpacesResponse> list = change.ByteSizeLong() == 0 ? spaces.List() : v1::ListSpacesResponse();
  if (!list.ok()) return list.status();
  if (change.ByteSizeLong() != 0) RETURN_IF_ERROR(spaces.Write("SetPolicy", change, &*list));
  list->clear_spaces();
  return spaces.Print(*list, NodesTable(*list));
}

void AddNodes(CLI::App& space, Action* action) {
  const auto change = std::make_shared<v1::FleetPolicyRequest>();
  const auto run = [change](SpacesClient& spaces) { return ShowNodes(*change, spaces); };
  CLI::App& nodes =
      AddCommand(space, "nodes", "Show each node's load, and set when and how fast replicas move.", action, run);
  nodes.add_option_function<std::uint32_t>(
      "--replace-after", [change](std::uint64_t seconds) { change->set_replace_after_ms(seconds * 1'000); },
      "replace a node's replicas after it is unreachable for this long; 0 = never (initially 10m)");
  nodes.add_option_function<std::uint32_t>(
      "--moves-at-once", [change](std::uint32_t moves) { change->set_moves_at_once(moves); },
      "maximum number of spaces that move at once (initially 16)");
  CLI::App& node = AddCommand(space, "node", "Set a node's zone or role, or drain it.", action, run);
  node.add_option("NAME", *change->mutable_node(), "member name")->required();
  node.add_option_function<std::string>(
      "--zone", [change](const std::string& zone) { change->set_zone(zone); }, "the node's rack or site; '' for none");
  node.add_option_function<std::string>(
      "--role", [change](const std::string& role) { change->set_role(role); },
      "regular, tie-breaker, read-replica or standby; '' forgets the role");
  node.add_flag_function(
      "--drain", [change](std::int64_t times) { change->set_drain(times > 0); },
      "move all replicas off the node; --drain=false allows replicas again");
}

}  // namespace

void AddPlacementCommands(CLI::App& space, Action* action) {
  const auto dry_run = std::make_shared<bool>(false);
  AddCommand(space, "balance", "Balance replicas and leaders by load and size, and show each move.", action,
             [dry_run](SpacesClient& spaces) { return *dry_run ? ShowBalancePlan(spaces) : RunBalance(spaces); })
      .add_flag("--dry-run", *dry_run, "only show the planned moves");
  const auto request = std::make_shared<v1::SpaceMove>();
  CLI::App& move = AddCommand(space, "move", "Move a replica to another node, or transfer leadership.", action,
                              [request](SpacesClient& spaces) { return RunMove(*request, spaces); });
  move.add_option("NAME", *request->mutable_name(), "space name")->required();
  move.add_option("--from", *request->mutable_from(), "node to move the replica from");
  move.add_option("--to", *request->mutable_to(), "node that receives the replica or the leadership")->required();
  move.add_flag_callback(
      "--leader", [request] { request->set_leader(true); },
      "transfer leadership to the replica on --to instead of moving a replica");
  AddNodes(space, action);
}

}  // namespace quorate::cli::space
