// Implements `quorate locks`, the command-line client of the lock service (proto/quorate/locks.proto). `locks run` is
// implemented in run.cc.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <charconv>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "cli/common/connection_flags.h"
#include "cli/data/commands.h"
#include "cli/data/locks/lock_print.h"
#include "cli/data/locks/run.h"
#include "coord/consul/locks.h"
#include "coord/znode/paths.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

using Effect = client::EtcdClient::Effect;

constexpr std::uint32_t kTicketsShownMax = 1'000;     // The server's limit.
constexpr std::uint32_t kLockPartitionsMax = 16'384;  // The server's limit.
constexpr double kLockWaitSecondsMax = 365 * 86400.0;

struct LocksArguments : ConnectionArguments, LockRequestArguments {
  std::string command;  // For error messages, such as "locks ls".
  std::string prefix;
  std::string handle;  // TICKET@SESSION, as printed by `locks acquire`.
  std::int64_t token = 0;
  std::uint64_t ticket = 0;
  std::string author = UserAtHost();
  std::string reason;
  bool incidents = false;
  bool dot = false;
  bool znode = false;  // `prefix` is a znode path.
  bool consul = false;
  bool require_write = false;
};

// Sends one request. On success, `print` prints the response and returns the exit status.
template <class Response, class Printer>
int CallLocks(const LocksArguments& arguments, std::string_view path, Effect effect,
              const google::protobuf::MessageLite& request, Printer print) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun(arguments.command, client.status().message());
  Response response;
  const Status status = (*client)->Invoke(path, request, &response, effect);
  return status.ok() ? print(response) : ReportLockFailure(arguments.command, status);
}

int PrintJsonOrText(const LocksArguments& arguments, const JsonObject& json, const std::string& text,
                    bool success = true) {
  PrintLine(arguments.json ? json.Line() : Printable(text));
  return success ? kExitGood : kExitRefused;
}

// If `lock` is partitioned and lists only some of its workers, reads it again with as many as the server allows.
Status FetchMissingWorkers(client::EtcdClient& client, v1::Lock* lock) {
  if (!IsPartitioned(*lock) || std::cmp_equal(lock->holders_size(), lock->holder_count())) return Status::Ok();
  v1::ListLocksRequest request;
  request.set_name(lock->name());
  request.set_tickets(kTicketsShownMax);
  v1::ListLocksResponse response;
  RETURN_IF_ERROR(client.Invoke(client::path::kLocksList, request, &response, Effect::kRead));
  if (!response.locks().empty()) *lock = response.locks(0);
  return Status::Ok();
}

// Fetches all pages of the lock list, and passes the merged list to `print`. Each lock has up to `tickets` tickets,
// except that a partitioned lock has its workers.
template <class Printer>
int FetchAllLocks(const LocksArguments& arguments, std::uint32_t tickets, bool incidents, Printer print) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun(arguments.command, client.status().message());
  v1::ListLocksRequest request;
  request.set_name(arguments.name);
  request.set_prefix(arguments.prefix);
  request.set_tickets(tickets);
  request.set_incidents(incidents);
  v1::ListLocksResponse merged;
  for (v1::ListLocksResponse page;;) {
    const Status status = (*client)->Invoke(client::path::kLocksList, request, &page, Effect::kRead);
    if (!status.ok()) return ReportLockFailure(arguments.command, status);
    merged.MergeFrom(page);
    if (!page.more() || page.locks().empty()) break;
    request.set_after(page.locks().rbegin()->name());
    request.set_incidents(false);
  }
  for (v1::Lock& lock : *merged.mutable_locks()) {
    const Status status = tickets == kTicketsShownMax ? Status::Ok() : FetchMissingWorkers(**client, &lock);
    if (!status.ok()) return ReportLockFailure(arguments.command, status);
  }
  print(merged);
  return kExitGood;
}

int ListLocks(const LocksArguments& arguments) {
  return FetchAllLocks(arguments, arguments.json ? 0 : 1, arguments.incidents, [&](const v1::ListLocksResponse& list) {
    (arguments.incidents ? PrintIncidents : PrintLocks)(list, arguments.json);
  });
}

int ShowLock(const LocksArguments& arguments) {
  return FetchAllLocks(arguments, kTicketsShownMax, true, [&](const v1::ListLocksResponse& list) {
    PrintQueues(list, arguments.json);
    PrintIncidents(list, arguments.json);
  });
}

int GraphLocks(const LocksArguments& arguments) {
  return FetchAllLocks(arguments, kTicketsShownMax, false, [&](const v1::ListLocksResponse& list) {
    if (arguments.dot) return PrintLockGraphAsDot(list);
    PrintLockGraph(list, arguments.json);
  });
}

int CheckLock(const LocksArguments& arguments) {
  v1::CheckRequest request;
  request.set_name(arguments.name);
  request.set_token(arguments.token);
  return CallLocks<v1::CheckResponse>(
      arguments, client::path::kLocksCheck, Effect::kRead, request, [&](const auto& response) {
        JsonObject json;
        json.Add("holds", response.holds())
            .Add("may_write", response.may_write())
            .Add("newest_token", response.newest_token());
        const std::string verdict = !response.holds()      ? "does not hold"
                                    : response.may_write() ? "holds"
                                                           : "holds as a reader";
        return PrintJsonOrText(arguments, json,
                               verdict + "; the newest token is " + std::to_string(response.newest_token()),
                               arguments.require_write ? response.may_write() : response.holds());
      });
}

int SetGuard(const LocksArguments& arguments, bool enable) {
  if (arguments.znode && !coord::IsValidPath(arguments.prefix)) {
    return FailToRun(arguments.command, "\"" + Printable(arguments.prefix) + "\" is not a znode path, like /a/b");
  }
  v1::GuardRequest request;
  request.set_name(arguments.name);
  request.set_prefix(arguments.znode ? coord::GuardedKeyOf(arguments.prefix) : arguments.prefix);
  if (arguments.consul) request.set_prefix(std::string(coord::consul::kGuardPrefix) + arguments.prefix);
  request.set_who(arguments.author);
  request.set_why(arguments.reason);
  const std::string_view path = enable ? client::path::kLocksGuard : client::path::kLocksUnguard;
  return CallLocks<v1::GuardResponse>(arguments, path, Effect::kWrite, request, [&](const auto& response) {
    const char* const verb = enable ? " guards " : response.changed() ? " no longer guards " : " did not guard ";
    return PrintJsonOrText(arguments, JsonObject().Add("changed", response.changed()),
                           arguments.name + verb + GuardText(request.prefix()));
  });
}

int BreakHolders(const LocksArguments& arguments) {
  v1::BreakRequest request;
  request.set_name(arguments.name);
  request.set_ticket(arguments.ticket);
  request.set_who(arguments.author);
  request.set_why(arguments.reason);
  return CallLocks<v1::BreakResponse>(
      arguments, client::path::kLocksBreak, Effect::kWrite, request, [&](const auto& response) {
        const std::uint64_t count = response.broken();
        return PrintJsonOrText(arguments, JsonObject().Add("broken", count),
                               "ended " + std::to_string(count) + (count == 1 ? " ticket" : " tickets"));
      });
}

int AcquireTicket(const LocksArguments& given) {
  LocksArguments arguments = given;
  arguments.timeout_seconds += given.wait ? std::chrono::duration<double>(*given.wait).count() : kLockWaitSecondsMax;
  v1::AcquireRequest request;
  request.set_name(arguments.name);
  request.set_mode(arguments.places != 0 ? v1::SEMAPHORE : arguments.shared ? v1::SHARED : v1::EXCLUSIVE);
  request.set_places(arguments.places);
  request.set_owner(arguments.owner);
  request.set_ttl_ms(arguments.ttl_seconds * 1000);
  request.set_no_wait(arguments.wait && arguments.wait->count() == 0);
  request.set_wait_ms(arguments.wait ? arguments.wait->count() : 0);
  return CallLocks<v1::TicketResponse>(
      arguments, client::path::kLocksAcquire, Effect::kWrite, request, [&](const auto& response) {
        const v1::Ticket& ticket = response.ticket();
        const std::string handle = std::to_string(ticket.ticket()) + "@" + Hex(ticket.session());
        return PrintJsonOrText(arguments, JsonObject().Add("token", ticket.token()).Add("ticket", handle),
                               std::to_string(ticket.token()) + " " + handle);
      });
}

// Sends a Renew or Release request. Both are safe to repeat, so they are retried like reads.
template <class Response, class Printer>
int CallOnTicket(const LocksArguments& arguments, std::string_view path, Printer print) {
  const std::string& handle = arguments.handle;
  std::uint64_t ticket = 0;
  const char* const separator = std::from_chars(handle.data(), handle.data() + handle.size(), ticket).ptr;
  std::uint64_t session = 0;
  if (*separator != '@' || *std::from_chars(separator + 1, handle.data() + handle.size(), session, 16).ptr != '\0' ||
      session == 0) {
    return FailToRun(arguments.command, "\"" + handle + "\" is not a ticket printed by `quorate locks acquire`");
  }
  v1::TicketRequest request;
  request.set_name(arguments.name);
  request.set_ticket(ticket);
  request.set_session(static_cast<std::int64_t>(session));
  return CallLocks<Response>(arguments, path, Effect::kRead, request, print);
}

int RenewTicket(const LocksArguments& arguments) {
  return CallOnTicket<v1::TicketResponse>(arguments, client::path::kLocksRenew, [&](const auto& response) {
    return PrintJsonOrText(arguments, JsonObject().Add("ttl_ms", response.ticket().ttl_ms()), "renewed");
  });
}

int ReleaseTicket(const LocksArguments& arguments) {
  return CallOnTicket<v1::ReleaseResponse>(arguments, client::path::kLocksRelease, [&](const auto& response) {
    return PrintJsonOrText(arguments, JsonObject().Add("released", response.released()),
                           response.released() ? "released" : "it had ended before");
  });
}

struct LocksCommands {
  using Runner = std::function<int(const LocksArguments&)>;

  CLI::App* Add(const std::string& name, const char* help, const Runner& run) const {
    CLI::App* const command = locks.add_subcommand(name, help);
    // Each command has its own connection arguments. If they were shared, an environment variable bound to another
    // command could overwrite a flag of this one.
    const auto connection = std::make_shared<ConnectionArguments>();
    AddConnectionOptions(*command, connection.get());
    if (name.ends_with("guard")) AddDataDirOption(*command, connection.get());  // Guards may need root.
    command->callback([action_out = action, args = arguments, connection, name, run] {
      static_cast<ConnectionArguments&>(*args) = *connection;
      args->command = "locks " + name;
      *action_out = [args, run] {
        const bool valid_utf8 =
            IsUtf8(args->name) && IsUtf8(args->owner) && IsUtf8(args->author) && IsUtf8(args->reason);
        return valid_utf8 ? run(*args) : FailToRun(args->command, "names, owners and reasons must be valid UTF-8");
      };
    });
    return command;
  }
  CLI::App* AddNamed(const std::string& name, const char* help, const Runner& run) const {
    CLI::App* const command = Add(name, help, run);
    command->add_option("NAME", arguments->name, "lock name")->required();
    return command;
  }

  CLI::App& locks;
  Action* action;
  std::shared_ptr<LocksArguments> arguments = std::make_shared<LocksArguments>();
};

void AddLockRequestOptions(CLI::App& command, LockRequestArguments* request) {
  CLI::Option* const shared =
      command.add_flag("--shared", request->shared, "take a read lock, shared with other readers");
  command.add_option("--places", request->places, "use the lock as a semaphore with this many permits")
      ->check(CLI::Range(1u, UINT32_MAX))
      ->excludes(shared);
  command.add_option("--ttl", request->ttl_seconds, "how long the lock stays held without a renewal")
      ->check(CLI::Range(2, 86400))
      ->capture_default_str();
  const auto set_wait = [request](double seconds) {
    request->wait = std::chrono::ceil<std::chrono::milliseconds>(std::chrono::duration<double>(seconds));
  };
  CLI::Option* const wait = command.add_option_function<double>("--wait", set_wait, "give up after waiting this long")
                                ->check(CLI::Range(0.0, kLockWaitSecondsMax));
  command
      .add_flag_callback(
          "--try", [set_wait] { set_wait(0); }, "give up if the lock is not available immediately")
      ->excludes(wait);
  request->owner = UserAtHost() + " pid " + std::to_string(::getpid());
  command.add_option("--owner", request->owner, "owner name shown to others (default: USER@HOST and the process ID)");
}

void AddLockHolderCommands(const LocksCommands& commands, const std::vector<std::string>* tail) {
  LocksArguments& args = *commands.arguments;
  CLI::App* const run =
      commands.AddNamed("run", "Run the command after -- while holding a lock; stop it if the lock is lost.",
                        [tail](const auto& given) { return RunUnderLock(given, given, *tail); });
  AddLockRequestOptions(*run, &args);
  const auto set_period = [&args](double seconds) {
    args.once_per = std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(seconds));
  };
  run->add_option_function<double>("--once-per", set_period,
                                   "run the command at most once in each period of this length, across all machines")
      ->check(CLI::Range(1.0, kLockWaitSecondsMax))
      ->excludes("--shared")
      ->excludes("--places");
  const auto set_offset = [&args](double seconds) {
    args.period_offset = std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(seconds));
  };
  run->add_option_function<double>("--period-offset", set_offset, "begin each period this much later")
      ->check(CLI::Range(0.0, kLockWaitSecondsMax))
      ->needs("--once-per");
  run->add_flag("--repeat-interrupted", args.repeats_interrupted, "run again if this period's run was interrupted")
      ->needs("--once-per");
  CLI::Option* const partitions =
      run->add_option("--partitions", args.partitions,
                      "share this many partitions with other workers, and run the command once for each own partition")
          ->check(CLI::Range(1u, kLockPartitionsMax));
  for (const char* const other : {"--shared", "--places", "--wait", "--try", "--once-per"}) partitions->excludes(other);
  run->footer(
      "The command gets its fencing token in QUORATE_FENCING_TOKEN. Signals are\n"
      "forwarded to it. If renewals fail, the command and its child processes get\n"
      "SIGTERM at 70% of the TTL and SIGKILL at 90%.\n"
      "Exit status: the command's own, or 75 lock held by others, 76 lock lost, 77\n"
      "deadlock.\n"
      "With --once-per, the key NAME records the last claimed period. If the current\n"
      "period is already claimed, the command is skipped and the exit status is 0.\n"
      "With --partitions, each command also gets its number in QUORATE_PARTITION, and\n"
      "is started again a second after it ends. If its partition moves, it gets\n"
      "SIGTERM, and SIGKILL after 20% of the TTL.\n"
      "Examples:\n"
      "  quorate locks run backup --wait 1m -- ./backup.sh\n"
      "  quorate locks run orders --partitions 64 -- ./consume.sh\n"
      "  quorate locks run report --once-per 1h -- ./report.sh");
  CLI::App* const acquire =
      commands.AddNamed("acquire", "Acquire a lock for one TTL and print TOKEN TICKET.", AcquireTicket);
  AddLockRequestOptions(*acquire, &args);
  for (CLI::App* const command : {commands.AddNamed("renew", "Renew a lock for another TTL.", RenewTicket),
                                  commands.AddNamed("release", "Release a lock.", ReleaseTicket)}) {
    command->add_option("TICKET", args.handle, "ticket printed by `locks acquire`")->required();
  }
  CLI::App* const check =
      commands.AddNamed("check", "Check whether a token still holds its lock; exit with status 0 if so.", CheckLock);
  check->add_option("TOKEN", args.token, "the fencing token")->required();
  check->add_flag("--write", args.require_write, "reject the token of a shared (read) lock");
}

void AddLockOperatorCommands(const LocksCommands& commands) {
  LocksArguments& args = *commands.arguments;
  CLI::App* const ls = commands.Add("ls", "List the locks that are held or that guard keys.", ListLocks);
  ls->add_flag("--incidents", args.incidents,
               "list incidents instead: broken locks, forced writes, deadlocks and expired guarded keys");
  commands.AddNamed("show", "Show a lock's holders or workers, its waiters and its incidents.", ShowLock);
  CLI::App* const graph = commands.Add("graph", "Show the wait-for graph of lock holders and waiters.", GraphLocks);
  graph->add_flag("--dot", args.dot, "print in Graphviz DOT format")->excludes("--json");
  for (CLI::App* const command : {ls, graph})
    command->add_option("PREFIX", args.prefix, "show only locks whose names have this prefix");

  CLI::App* const guard = commands.AddNamed("guard", "Require the lock's token for writes to keys with a prefix.",
                                            [](const auto& given) { return SetGuard(given, true); });
  CLI::App* const unguard = commands.AddNamed("unguard", "Remove a guard from a prefix. The removal is recorded.",
                                              [](const auto& given) { return SetGuard(given, false); });
  for (CLI::App* const command : {guard, unguard}) {
    command->add_option("PREFIX", args.prefix, "key prefix")->required();
    command->add_flag("--znode", args.znode, "treat PREFIX as a znode path, including its descendants");
    command->add_flag("--consul", args.consul, "treat PREFIX as a Consul key prefix")->excludes("--znode");
  }
  CLI::App* const break_command =
      commands.AddNamed("break", "Force the release of a lock. The action is recorded.", BreakHolders);
  break_command
      ->add_option("--ticket", args.ticket,
                   "remove only the holder or waiter with this ticket, as listed by `locks show`")
      ->check(CLI::PositiveNumber);
  for (CLI::App* const command : {unguard, break_command}) {
    command->add_option("--why", args.reason, "reason to record")->required(command == break_command);
    command->add_option("--who", args.author, "author to record (default: USER@HOST)");
  }
}

}  // namespace

void AddLocks(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* const locks = app.add_subcommand("locks", "Manage locks with fencing tokens that the store enforces.");
  locks->require_subcommand(1);
  const LocksCommands commands{*locks, action};
  AddLockHolderCommands(commands, tail);
  AddLockOperatorCommands(commands);
  locks->footer(
      "Use these locks for new work. `quorate lock` is a separate mechanism without\n"
      "fencing. Use it only to share a lock with etcdctl or etcd's libraries.\n"
      "Examples:\n"
      "  quorate locks guard billing billing/\n"
      "  quorate locks run billing -- sh -c 'quorate put billing/total 12 --fence \"$QUORATE_FENCING_TOKEN\"'");
}

}  // namespace quorate::cli
