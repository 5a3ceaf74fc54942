#include "cli/import/zookeeper/import.h"

#include <csignal>
#include <cstdio>
#include <thread>
#include <utility>

#include "cli/common/interrupt.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "cli/import/zookeeper/election.h"
#include "cli/import/zookeeper/follower.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr const char* kMoveCommand = "import zookeeper";
constexpr Milliseconds kRedialAfter{100};
constexpr Milliseconds kKnockFor{1'000};  // clients wait meanwhile, and a host may be off

void PrintNotice(const std::string& text) {
  std::fprintf(stderr, "%s\n", Printable(text).c_str());
}

// One that merely takes a connection counts: it may be in a pause or in an election.
Status CheckStopped(const std::vector<client::Endpoint>& ports) {
  for (const client::Endpoint& port : ports) {
    if (Link::Dial({port.host, port.port}, kKnockFor).ok()) {
      return Status::FailedPrecondition(port.ToString() + " still answers: stop every old server first");
    }
  }
  return Status::Ok();
}

class Mover {
 public:
  Mover(const MoveArguments& arguments, const Ensemble& source, Voters voters, client::EtcdClient& cluster)
      : arguments_(arguments),
        source_(source),
        voters_(std::move(voters)),
        writer_(cluster, std::chrono::duration<double>(arguments.unavailable_timeout_seconds)),
        follower_(source, writer_) {}

  int Run() {
    const bool live = !source_.servers.empty() && !arguments_.stopped;
    if (const Status connected = live ? follower_.Connect() : Status::Ok(); !connected.ok()) {
      return FailToRun(kMoveCommand, connected.message() + "; if they are stopped already, add --stopped");
    }
    Status status = live ? FollowUntilSwitch() : ReadFiles();
    const std::uint64_t followed = writer_.changes();
    if (status.ok()) status = writer_.Finish(image_, elected_.next_epoch);
    if (!status.ok()) return Fail(kMoveCommand, {status.code(), Printable(status.message())});
    Report(writer_.changes() - followed);
    return kExitGood;
  }

 private:
  // A switch that is refused does not cost the copy.
  Status FollowUntilSwitch() {
    RETURN_IF_ERROR(writer_.Flush());
    CatchInterrupts();
    std::signal(SIGTERM, SIG_DFL);  // only a person's word switches
    PrintNotice("Copying.");
    for (int seen_interrupts = 0;;) {
      while (Interruptions() == seen_interrupts) RETURN_IF_ERROR(SyncChanges());
      seen_interrupts = Interruptions();
      const Status read = ReadFiles();
      if (read.ok()) return Status::Ok();
      PrintNotice("No switch: " + read.message() + ". Ctrl-C tries again, Ctrl-\\ breaks off.");
    }
  }

  Status SyncChanges() {
    const Status source = follower_.Advance();
    if (std::exchange(reached_, source.ok()) && !source.ok()) PrintNotice("Lost " + source.message() + ".");
    if (!source.ok()) std::this_thread::sleep_for(kRedialAfter);
    if (std::exchange(walked_, follower_.walked()) || !walked_) return writer_.status();
    RETURN_IF_ERROR(writer_.Check());
    if (follower_.unreadable() != 0) {
      PrintNotice("Subtrees that it may not read (--from-user) come at the switch: " + std::to_string(follower_.unreadable()));
    }
    PrintNotice("Copied and checked " + std::to_string(writer_.size()) + " znodes; " +
         (follower_.watches() ? "following." : "no recursive watch there, so changes come at the switch.") +
         " To switch: stop all old servers, bring their directories up to date here, press Ctrl-C.");
    return Status::Ok();
  }

  Status ReadFiles() {
    const Voters config_voters = VotersOfConfig(follower_.config());
    RETURN_IF_ERROR(CheckStopped(source_.servers));
    RETURN_IF_ERROR(CheckStopped(config_voters.election_ports));
    Result<Elected> elected = Elect(arguments_.directories, config_voters.ids.empty() ? voters_ : config_voters);
    RETURN_IF_ERROR(elected.status());
    const ServerFiles& winner = elected->winner;
    if (std::max(winner.last_zxid, winner.current_epoch << kCounterBits) < follower_.seen()) {
      return Status::FailedPrecondition("the directories end at " + ZxidText(winner.last_zxid) +
                                        ", and the ensemble had reached " + ZxidText(follower_.seen()) +
                                        ": copy them again");
    }
    Result<Image> image = winner.Load();
    RETURN_IF_ERROR(image.status());
    image_ = *std::move(image);
    elected_ = *std::move(elected);
    return Status::Ok();
  }

  void Report(std::uint64_t changes) const {
    const ServerFiles& winner = elected_.winner;
    const std::uint64_t sessions = image_.Sessions().size();
    if (arguments_.to.json) {
      JsonObject line;
      line.Add("znodes", writer_.size()).Add("sessions", sessions).Add("changes_at_switch", changes);
      line.AddBytes("directory", winner.name).Add("last_zxid", winner.last_zxid);
      return PrintLine(line.Add("next_zxid", elected_.next_epoch).Line());
    }
    PrintLine("The cluster holds the " + std::to_string(writer_.size()) + " znodes and " + std::to_string(sessions) +
              " sessions of " + Printable(winner.name) + " as of zxid " + ZxidText(winner.last_zxid) + ".");
    PrintLine("It serves from " + ZxidText(elected_.next_epoch) + " on. Do not start the old servers again.");
  }

  const MoveArguments& arguments_;
  const Ensemble& source_;
  const Voters voters_;
  TreeWriter writer_;
  Follower follower_;
  bool reached_ = true, walked_ = false;  // as was told last
  Elected elected_;
  Image image_;
};

}  // namespace

int MoveIn(const MoveArguments& arguments) {
  const Result<Ensemble> source = arguments.from.endpoints.empty() ? Ensemble() : EnsembleOf(arguments.from);
  const Result<Voters> voters = VotersOfList(arguments.voters);
  const Result<std::unique_ptr<client::EtcdClient>> cluster = MakeClient(arguments.to);
  for (const Status& given : {source.status(), voters.status(), cluster.status()}) {
    if (!given.ok()) return FailToRun(kMoveCommand, given.message());
  }
  return Mover(arguments, *source, *voters, **cluster).Run();
}

}  // namespace quorate::cli::zookeeper
