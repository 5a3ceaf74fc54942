// Implements the `quorate dtx` commands with which an operator inspects and resolves distributed transactions.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/common/connection_flags.h"
#include "cli/data/commands.h"
#include "cli/data/dtx_drivers.h"
#include "cli/data/dtx_spaces.h"
#include "client/ledger/ledger_client.h"
#include "env/posix/posix_clock.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "txn/sql/names.h"
#include "txn/sql/recovery_setup.h"
#include "txn/sql/report.h"

namespace quorate::cli {
namespace {

struct DtxArguments : ConnectionArguments {
  std::string id;
  std::string outcome;
  std::string reason;
  std::uint32_t attempt = 0;
  bool restored = false;
  bool all = false;
};

constexpr std::int64_t kListedTransactionsMax = 10'000;

struct LedgerConnection {
  std::unique_ptr<client::EtcdClient> client;
  std::unique_ptr<client::LedgerClient> ledger;
};
Result<LedgerConnection> ConnectToLedger(const DtxArguments& arguments) {
  ASSIGN_OR_RETURN(std::unique_ptr<client::EtcdClient> client, MakeClient(arguments));
  LedgerConnection connection{std::move(client), nullptr};
  connection.ledger = std::make_unique<client::LedgerClient>(*connection.client);
  return connection;
}

std::string FormatTimeOrDash(std::uint64_t ms) {
  return ms == 0 ? "-" : FormatTime(MsToNs(static_cast<std::int64_t>(ms)));
}

// `unrecovered` lists the databases in which a branch may stay prepared, because they have no recovery.
void PrintLedgerEntry(const txn::Entry& entry, bool json, const std::string& unrecovered = {}) {
  const std::string databases = absl::StrJoin(entry.databases, ",");
  if (json) {
    std::puts(JsonObject()
                  .Add("id", entry.id)
                  .Add("attempt", std::uint64_t{entry.attempt})
                  .Add("outcome", txn::OutcomeName(entry.outcome))
                  .Add("databases", databases)
                  .Add("begun", FormatTimeOrDash(entry.begin_ms))
                  .Add("decided", FormatTimeOrDash(entry.decided_ms))
                  .Add("why", entry.reason)
                  .Add("missing", absl::StrJoin(entry.missing_in, ","))
                  .Add("unrecovered", unrecovered)
                  .Line()
                  .c_str());
    return;
  }
  const std::string warning =
      unrecovered.empty() ? ""
                          : "; may still be prepared in " + unrecovered + ", for which no recovery was ever set up";
  std::printf("%s %-6s begun %s decided %s databases %s%s%s%s\n", entry.id.c_str(),
              std::string(txn::OutcomeName(entry.outcome)).c_str(), FormatTimeOrDash(entry.begin_ms).c_str(),
              FormatTimeOrDash(entry.decided_ms).c_str(), databases.empty() ? "-" : databases.c_str(),
              entry.reason.empty() ? "" : " why ", Printable(entry.reason).c_str(), warning.c_str());
}

// Only recovery sees the databases, so these come from its report.
void PrintUnknownBranches(const txn::RecoveryReport& report, const DtxArguments& arguments) {
  for (const txn::UnknownBranch& branch : report.unknown) {
    JsonObject line;
    line.Add("id", branch.id)
        .Add("attempt", std::uint64_t{branch.attempt})
        .Add("outcome", "unknown")
        .Add("databases", branch.database);
    std::string advice = "decide it with: quorate dtx resolve " + branch.id + " commit|abort --attempt " +
                         std::to_string(branch.attempt) + " --why REASON";
    if (!arguments.space.empty()) advice += " --space " + arguments.space;
    if (!branch.lost_ledger.empty()) {
      advice = "no space has its ledger: unless it belongs to another cluster, end it in the database itself";
      line.AddBytes("lost_ledger", branch.lost_ledger);
    }
    PrintLine(arguments.json ? line.Line()
                             : branch.id + " unknown, but prepared in " + branch.database + "; " + advice);
  }
}

std::string UnrecoveredDatabases(const txn::Entry& entry, const txn::RecoverySetup& setup) {
  std::vector<std::string> names = entry.databases;
  std::erase_if(names,
                [&setup](const std::string& name) { return setup.HasRecovery(name) || setup.IsLeftToCallers(name); });
  return Printable(absl::StrJoin(names, ","));
}

Status PrintLedger(client::LedgerClient& ledger, const DtxArguments& arguments) {
  ASSIGN_OR_RETURN(const std::vector<txn::StoredValue> recovery_keys, ledger.Hooks().read(txn::RecoverySetup::Range()));
  const txn::RecoverySetup setup(recovery_keys);
  const txn::RecoveryReport report = txn::ParseReport(setup.report());

  std::vector<txn::Entry> open;
  if (!arguments.all) {
    ASSIGN_OR_RETURN(open, ledger.ReadOpen(kListedTransactionsMax));
  }
  for (const txn::Entry& entry : open) PrintLedgerEntry(entry, arguments.json, UnrecoveredDatabases(entry, setup));

  // Without recovery, the store never learns whether a decided transaction has reached its databases. A running
  // recovery reports each database that it lacks, so the ledger need not be searched while there is no problem.
  std::vector<txn::Entry> all;
  if (arguments.all || setup.report().empty() || !report.Problems().empty()) {
    ASSIGN_OR_RETURN(all, ledger.Read(txn::AllEntriesRange(""), kListedTransactionsMax));
  }
  bool lists_decided = arguments.all;
  for (const txn::Entry& entry : all) {
    const std::string unrecovered = UnrecoveredDatabases(entry, setup);
    if (!arguments.all && (entry.outcome == txn::Outcome::kOpen || unrecovered.empty())) continue;
    PrintLedgerEntry(entry, arguments.json, unrecovered);
    lists_decided = true;
  }

  if (open.size() == kListedTransactionsMax || (lists_decided && all.size() == kListedTransactionsMax))
    std::fprintf(stderr, "there may be more transactions: only the oldest %lld are shown\n",
                 static_cast<long long>(kListedTransactionsMax));
  PrintUnknownBranches(report, arguments);
  return Status::Ok();
}

int ListTransactions(const DtxArguments& arguments) {
  const Result<LedgerConnection> connection = ConnectToLedger(arguments);
  if (!connection.ok()) return FailToRun("dtx ls", connection.status().message());
  const int intents_exit = ListIntentLocks(*connection->client, arguments.json);  // First, because it needs no quorum.
  if (intents_exit == kExitCouldNotRun) return intents_exit;
  const Status printed = PrintLedger(*connection->ledger, arguments);
  return printed.ok() ? intents_exit : Fail("dtx ls", printed);
}

int ShowTransaction(const DtxArguments& arguments) {
  if (!txn::IdTimeMs(arguments.id)) return FailToRun("dtx show", "\"" + arguments.id + "\" is not a transaction ID");
  const Result<LedgerConnection> connection = ConnectToLedger(arguments);
  if (!connection.ok()) return FailToRun("dtx show", connection.status().message());
  const Result<std::vector<txn::Entry>> attempts = connection->ledger->Read(txn::EntryRangeOf(arguments.id));
  if (!attempts.ok()) return Fail("dtx show", attempts.status());
  for (const txn::Entry& entry : *attempts) {
    PrintLedgerEntry(entry, arguments.json);
    if (entry.missing_in.empty() || arguments.json) continue;
    std::printf(
        "%s held no branch of it: nothing was begun there, or somebody has ended it by hand, perhaps otherwise\n",
        absl::StrJoin(entry.missing_in, ",").c_str());
  }
  if (!attempts->empty()) return kExitGood;
  std::fprintf(stderr, "%s is expired: it never started, or it finished more than a day ago\n", arguments.id.c_str());
  std::fputs(
      "a transaction that involves only spaces is not shown here: to get its outcome, run it again with its --id\n",
      stderr);
  return kExitRefused;
}

int ResolveTransaction(const DtxArguments& arguments) {
  const Result<LedgerConnection> connection = ConnectToLedger(arguments);
  if (!connection.ok()) return FailToRun("dtx resolve", connection.status().message());
  if (arguments.restored) {
    const Result<bool> accepted = connection->ledger->AcceptRestored();
    if (!accepted.ok()) return Fail("dtx resolve", accepted.status());
    std::puts(*accepted ? "what was begun before is decided as any other" : "the store was not restored");
    return kExitGood;
  }
  if (!txn::IdTimeMs(arguments.id) || (arguments.outcome != "commit" && arguments.outcome != "abort") ||
      arguments.reason.empty()) {
    return FailToRun("dtx resolve",
                     "requires a transaction ID, an outcome (commit or abort), and a reason to record (--why)");
  }
  const Result<std::vector<txn::Entry>> attempts = connection->ledger->Read(txn::EntryRangeOf(arguments.id));
  if (!attempts.ok()) return Fail("dtx resolve", attempts.status());
  const std::uint32_t last_attempt = attempts->empty() ? 1 : attempts->back().attempt;
  const char* const user = std::getenv("USER");
  const auto decision = connection->ledger->Decide(
      {.id = arguments.id,
       .attempt = arguments.attempt == 0 ? last_attempt : arguments.attempt,
       .requested = arguments.outcome == "commit" ? txn::Outcome::kCommit : txn::Outcome::kAbort,
       .reason = std::string(user == nullptr ? "somebody" : user) + ": " + arguments.reason,
       .now_ms = env::WallMs(),
       .by_operator = true});
  if (!decision.ok()) return Fail("dtx resolve", decision.status());
  std::printf("%s%s\n", std::string(txn::OutcomeName(decision->outcome)).c_str(),
              decision->repeated  ? ", as it was decided before"
              : decision->adopted ? ". The store did not know it: if a database holds a branch of it, that ends so, "
                                    "too. If it began in another space, this has no effect: use --space"
                                  : "");
  return txn::OutcomeName(decision->outcome) == arguments.outcome ? kExitGood : kExitRefused;
}

}  // namespace

void AddDtx(CLI::App& app, Action* action) {
  CLI::App* const dtx = app.add_subcommand("dtx", "Run and manage transactions across spaces and SQL databases.");
  dtx->require_subcommand(1);
  auto arguments = std::make_shared<DtxArguments>();
  const auto add = [&](const char* name, const char* help, std::function<int()> run) {
    CLI::App* const command = dtx->add_subcommand(name, help);
    command->callback([action, run = std::move(run)] { *action = run; });
    return command;
  };
  CLI::App* const ls = add("ls", "List open transactions, the keys they lock, and their age.",
                           [arguments] { return ListTransactions(*arguments); });
  ls->add_flag("--all", arguments->all, "also list decided transactions");
  CLI::App* const show = add("show", "Show the outcome of a transaction that includes SQL databases.",
                             [arguments] { return ShowTransaction(*arguments); });
  show->add_option("ID", arguments->id, "transaction ID")->required();
  CLI::App* const resolve =
      add("resolve", "Commit or abort a stuck transaction manually, recording the user and reason.",
          [arguments] { return ResolveTransaction(*arguments); });
  resolve->add_option("ID", arguments->id, "transaction ID");
  resolve->add_option("OUTCOME", arguments->outcome, "commit or abort");
  resolve->add_option("--why", arguments->reason, "reason to record with the decision");
  resolve->add_option("--attempt", arguments->attempt, "attempt to resolve, if there were several (default: the last)")
      ->check(CLI::Range(1u, txn::kAttemptsMax));
  resolve->add_flag("--restored", arguments->restored,
                    "confirm that you have checked the restored store, and resume recovery of earlier transactions");
  for (CLI::App* const command : {ls, show, resolve}) AddConnectionOptions(*command, arguments.get());

  AddDriversCommands(*dtx, action);
}

}  // namespace quorate::cli
