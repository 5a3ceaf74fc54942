#include "sim/explore/explore_command.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <string>

#include "base/log.h"
#include "sim/bugs/bugs.h"
#include "sim/explore/explorer.h"

namespace quorate::sim::explore {
namespace {

constexpr int kGood = 0;
constexpr int kViolated = 1;
constexpr int kCouldNotRun = 2;
constexpr std::uint64_t kBudgetMax = 50;  // of each kind of event; far above what any machine can exhaust

struct Flags {
  std::string protocol = "raft";
  Scope scope;
  bool json = false;
};

void Declare(CLI::App& app, Flags& flags) {
  Scope& scope = flags.scope;
  const CLI::Range budget(std::uint64_t{0}, kBudgetMax);
  app.add_option("--protocol", flags.protocol, "raft, paxos or zab")->capture_default_str();
  app.add_option("--replicas", scope.replicas, "number of replicas")
      ->check(CLI::Range(std::uint64_t{1}, kReplicasMax))
      ->capture_default_str();
  app.add_option("--elections", scope.elections, "number of timeouts at replicas other than the leader")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--beats", scope.beats, "number of leader timeouts, such as heartbeats")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--proposals", scope.proposals, "number of commands proposed to leaders")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--reads", scope.reads, "number of read barriers, at any replica")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--change", scope.change, "voters of a membership change to propose, like 1,2 (default: no change)")
      ->delimiter(',')
      ->check(CLI::Range(std::uint64_t{1}, kReplicasMax));
  app.add_option("--crashes", scope.crashes, "number of crashes, each followed by a restart")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--losses", scope.losses,
                 "number of lost messages, or of broken links if the protocol needs FIFO links")
      ->check(budget)
      ->capture_default_str();
  app.add_option("--waits", scope.waits,
                 "number of messages that arrive just before their receiver's deadline; 255 = no limit")
      ->check(CLI::Range(std::uint64_t{0}, kUnlimited))
      ->capture_default_str();
  app.add_option("--electors", scope.electors, "replicas that may time out, like 1,2 (default: all)")->delimiter(',');
  app.add_option("--crashers", scope.crashers, "replicas that may crash (default: all)")->delimiter(',');
  app.add_flag("--settled", scope.settled,
               "begin after all start-up messages have been delivered (for Zab, with an elected leader)");
  app.add_flag("--single-appends", scope.single_appends, "send at most one entry with a payload per message");
  app.add_flag("--slow-disks", scope.slow_disks, "allow any event between a write and its sync");
  app.add_option("--depth", scope.depth_max, "stop after this many events; 0 = no limit");
  app.add_option("--states-max", scope.states_max, "stop after this many states; 0 = no limit");
  app.add_option("--audit", scope.audit_every, "verify every N-th pair of states with equal fingerprints; 0 = none")
      ->capture_default_str();
  app.add_option("--bug", scope.bug, "enable a seeded bug (needs a build of the `bugs` preset)");
  app.add_flag("--json", flags.json, "print the result as one JSON object");
}

int Fail(const std::string& why) {
  std::fprintf(stderr, "quorate-sim explore: %s\n", why.c_str());
  return kCouldNotRun;
}

}  // namespace

int ExploreMain(int argc, char** argv) {
  Flags flags;
  CLI::App app{
      "Explore every interleaving of a protocol's core within a small scope, and check every state.\n"
      "Nothing is random: the same scope gives the same states.",
      "sim explore"};
  Declare(app, flags);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {
    return app.exit(e) == 0 ? kGood : kCouldNotRun;
  }
  const Result<consensus::Protocol> protocol = consensus::ParseProtocol(flags.protocol);
  if (!protocol.ok()) return Fail(protocol.status().message());
  if (!flags.scope.bug.empty() && FindSeededBug(flags.scope.bug) == nullptr) {
    return Fail("no seeded bug \"" + flags.scope.bug + "\" in this build: quorate-sim --list-bugs shows them");
  }
  SetLogLevel(LogLevel::kError);
  flags.scope.protocol = *protocol;
  const Exploration exploration = ExploreApart(flags.scope);
  std::printf("%s\n", flags.json ? Json(exploration).c_str() : Summary(exploration).c_str());
  return exploration.violation ? kViolated : kGood;
}

}  // namespace quorate::sim::explore
