#include "import/zookeeper/import.h"

#include <csignal>
#include <cstdio>
#include <thread>
#include <utility>

#include "import/zookeeper/election.h"
#include "import/zookeeper/ensemble_mirror.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::zookeeper {
namespace {

using server::zookeeper_file::FormatZxid;
using server::zookeeper_file::kCounterBits;

constexpr const char* kImportCommand = "import zookeeper";
constexpr Milliseconds kRedialDelay{100};
constexpr Milliseconds kProbeTimeout{1'000};  // Short, because clients are waiting and the host may be powered off.

void PrintNotice(const std::string& text) {
  std::fprintf(stderr, "%s\n", Printable(text).c_str());
}

// A server counts as running if it accepts a connection. It need not respond, because it may be paused or in an
// election.
Status CheckStopped(const std::vector<client::Endpoint>& ports) {
  for (const client::Endpoint& port : ports) {
    if (Connection::Dial({port.host, port.port}, kProbeTimeout).ok()) {
      return Status::FailedPrecondition(port.ToString() + " still answers: stop every old server first");
    }
  }
  return Status::Ok();
}

class ZooKeeperImporter {
 public:
  ZooKeeperImporter(const ImportArguments& arguments, const Ensemble& source, Voters voters,
                    client::EtcdClient& cluster)
      : arguments_(arguments),
        source_(source),
        voters_(std::move(voters)),
        writer_(cluster, std::chrono::duration<double>(arguments.unavailable_timeout_seconds)),
        mirror_(source, writer_) {}

  int Run() {
    const bool live = !source_.servers.empty() && !arguments_.stopped;
    if (const Status connected = live ? mirror_.Connect() : Status::Ok(); !connected.ok()) {
      return FailToRun(kImportCommand, connected.message() + "; if they are stopped already, add --stopped");
    }
    Status status = live ? FollowUntilSwitch() : ReadFiles();
    const std::uint64_t changes_before_switch = writer_.changes();
    if (status.ok()) status = writer_.Finish(image_, election_.next_epoch);
    if (!status.ok()) return Fail(kImportCommand, {status.code(), Printable(status.message()), status.reason()});
    PrintSummary(writer_.changes() - changes_before_switch);
    return kExitGood;
  }

 private:
  // If the switchover is refused, mirroring continues and the copy is kept.
  Status FollowUntilSwitch() {
    RETURN_IF_ERROR(writer_.Flush());
    CatchInterrupts();
    std::signal(SIGTERM, SIG_DFL);  // Only Ctrl-C starts the switchover. SIGTERM just exits.
    PrintNotice("Copying.");
    for (int seen_interrupts = 0;;) {
      while (Interruptions() == seen_interrupts) RETURN_IF_ERROR(SyncChanges());
      seen_interrupts = Interruptions();
      const Status read = ReadFiles();
      if (read.ok()) return Status::Ok();
      PrintNotice("Cannot switch over: " + read.message() + ". Press Ctrl-C to try again, or Ctrl-\\ to abort.");
    }
  }

  Status SyncChanges() {
    const Status status = mirror_.Advance();
    if (std::exchange(source_reachable_, status.ok()) && !status.ok()) PrintNotice("Lost " + status.message() + ".");
    if (!status.ok()) std::this_thread::sleep_for(kRedialDelay);
    if (std::exchange(walk_complete_, mirror_.walk_complete()) || !walk_complete_) return writer_.status();
    RETURN_IF_ERROR(writer_.Verify());
    if (mirror_.unreadable_count() != 0) {
      PrintNotice("Subtrees that the import may not read (see --from-user) and will copy at the switchover: " +
                  std::to_string(mirror_.unreadable_count()));
    }
    PrintNotice(
        "Copied and checked " + std::to_string(writer_.size()) + " znodes; " +
        (mirror_.has_recursive_watch()
             ? "following changes."
             : "the source has no recursive watches, so changes are copied at the switchover.") +
        " To switch over, stop all old servers, update the local copies of their directories, and press Ctrl-C.");
    return Status::Ok();
  }

  Status ReadFiles() {
    const Voters config_voters = ParseVotersFromConfig(mirror_.config());
    RETURN_IF_ERROR(CheckStopped(source_.servers));
    RETURN_IF_ERROR(CheckStopped(config_voters.election_ports));
    ASSIGN_OR_RETURN(ElectionResult election,
                     ElectServer(arguments_.directories, config_voters.ids.empty() ? voters_ : config_voters));
    const ServerFiles& winner = election.winner;
    if (std::max(winner.last_zxid, winner.current_epoch << kCounterBits) < mirror_.last_zxid()) {
      return Status::FailedPrecondition("the directories end at " + FormatZxid(winner.last_zxid) +
                                        ", but the ensemble had reached " + FormatZxid(mirror_.last_zxid()) +
                                        ": copy them again");
    }
    ASSIGN_OR_RETURN(image_, winner.Load());
    election_ = std::move(election);
    return Status::Ok();
  }

  void PrintSummary(std::uint64_t changes) const {
    const ServerFiles& winner = election_.winner;
    const std::uint64_t sessions = image_.Sessions().size();
    if (arguments_.to.json) {
      JsonObject line;
      line.Add("znodes", writer_.size()).Add("sessions", sessions).Add("changes_at_switch", changes);
      line.AddBytes("directory", winner.name).Add("last_zxid", winner.last_zxid);
      return PrintLine(line.Add("next_zxid", election_.next_epoch).Line());
    }
    PrintLine("The cluster holds the " + std::to_string(writer_.size()) + " znodes and " + std::to_string(sessions) +
              " sessions of " + Printable(winner.name) + " as of zxid " + FormatZxid(winner.last_zxid) + ".");
    PrintLine("It serves from " + FormatZxid(election_.next_epoch) + " on. Do not start the old servers again.");
  }

  const ImportArguments& arguments_;
  const Ensemble& source_;
  const Voters voters_;
  TreeWriter writer_;
  EnsembleMirror mirror_;
  bool source_reachable_ = true, walk_complete_ = false;  // The last states seen, so that each change is reported once.
  ElectionResult election_;
  Image image_;
};

}  // namespace

int RunImport(const ImportArguments& arguments) {
  const Result<Ensemble> source = arguments.from.endpoints.empty() ? Ensemble() : EnsembleOf(arguments.from);
  const Result<Voters> voters = ParseVoterList(arguments.voters);
  const Result<std::unique_ptr<client::EtcdClient>> cluster = MakeClient(arguments.to);
  for (const Status& status : {source.status(), voters.status(), cluster.status()}) {
    if (!status.ok()) return FailToRun(kImportCommand, status.message());
  }
  return ZooKeeperImporter(arguments, *source, *voters, **cluster).Run();
}

}  // namespace quorate::cli::zookeeper
