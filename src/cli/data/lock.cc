#include "cli/data/lock.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "cli/common/connection_flags.h"
#include "cli/common/subprocess.h"
#include "cli/data/commands.h"
#include "cli/data/kv_print.h"
#include "cli/data/session.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

constexpr std::int64_t kElectionTtlSeconds = 60;

int SessionExpired(const std::string& command) {
  return Fail(command, Status::FailedPrecondition("session expired"));
}

// The lease ends with the session, and with it the key, whatever state it is in.
int End(client::EtcdClient& client, const Session& session, Queue* queue, const Queue::Place& place, int exit) {
  (void)queue->Leave(place);  // if this fails, revoking or the lease's end deletes the key
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(session.lease());
  (void)client.LeaseRevoke(request);
  return exit;
}

// etcdctl says it when a command fails.
int EndOf(const Subprocess& process) {
  const int exit = process.ExitStatus();
  if (exit != 0 && SpeaksAsEtcdctl()) std::fprintf(stderr, "Error: exit status %d\n", exit);
  return exit;
}

// While the command runs: signals are passed on to it, and it is asked to end when the lock is lost.
int RunLocked(const LockArguments& arguments, Session* session, const Queue::Place& place) {
  Subprocess process(arguments.command,
                     {"ETCD_LOCK_KEY=" + place.key, "ETCD_LOCK_REV=" + std::to_string(place.revision)});
  if (!process.error().empty()) return FailToRun("lock", process.error());
  int passed_on = Interruptions();
  bool told = false;
  for (;;) {
    session->Wait([&] { return process.Ended() || Interruptions() != passed_on; });
    if (process.Ended()) return EndOf(process);
    if (session->lost() && !told) {
      std::fprintf(stderr, "quorate lock: session expired: the lock is lost, and the command is asked to end\n");
      process.Signal(SIGTERM);
      told = true;
    }
    if (Interruptions() != passed_on) process.Signal(Interrupted());
    passed_on = Interruptions();
    if (session->lost()) {
      process.WaitForEnd();
      return EndOf(process);
    }
  }
}

}  // namespace

int RunLock(const LockArguments& arguments) {
  CatchInterrupts();
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("lock", client.status().message());
  const Result<std::unique_ptr<Session>> session = Session::Open(arguments, arguments.ttl_seconds);
  if (!session.ok()) return Fail("lock", session.status());
  Queue queue(**client, arguments.name);
  const Result<Queue::Place> place = queue.Join((*session)->lease(), "");
  if (!place.ok()) return Fail("lock", place.status());
  const Status turn = queue.WaitForTurn(*place, [&] { return Interrupted() != 0 || (*session)->lost(); });
  if (!turn.ok()) return End(**client, **session, &queue, *place, Fail("lock", turn));
  if (!arguments.command.empty()) {
    const int exit = RunLocked(arguments, session->get(), *place);
    return End(**client, **session, &queue, *place, exit);
  }
  const Result<etcdserverpb::RangeResponse> own = queue.Get(*place);
  if (!own.ok()) return End(**client, **session, &queue, *place, Fail("lock", own.status()));
  if (arguments.json) {
    JsonObject line;
    line.AddBytes("key", place->key).Add("revision", place->revision);
    PrintLine(line.AddHex("lease", static_cast<std::uint64_t>((*session)->lease())).Line());
  } else if (!PrintMessage(*own, arguments)) {
    PrintLine(place->key);
    if (SpeaksAsEtcdctl()) PrintLine("");  // the value, too
  }
  std::fflush(stdout);
  (*session)->Wait([] { return Interrupted() != 0; });
  return End(**client, **session, &queue, *place, (*session)->lost() ? SessionExpired("lock") : kExitGood);
}

namespace {

void PrintLeader(const ElectArguments& arguments, const etcdserverpb::RangeResponse& leader) {
  if (arguments.json) {
    PrintLine(cli::ToJson(leader.kvs(0)).Line());
  } else if (!PrintMessage(leader, arguments)) {
    PrintLine(leader.kvs(0).key());
    PrintLine(leader.kvs(0).value());
  }
  std::fflush(stdout);
}

int Listen(const ElectArguments& arguments, client::EtcdClient& client) {
  Queue queue(client, arguments.name);
  const Status seen = queue.Observe(
      [&](const etcdserverpb::RangeResponse& leader) {
        PrintLeader(arguments, leader);
        return true;
      },
      [] { return Interrupted() != 0; });
  return seen.ok() ? kExitGood : Fail("elect", seen);
}

}  // namespace

int RunElect(const ElectArguments& arguments) {
  CatchInterrupts();
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("elect", client.status().message());
  if (arguments.listen) {
    if (arguments.value_given) return FailToRun("elect", "a PROPOSAL and --listen exclude each other");
    return Listen(arguments, **client);
  }
  if (!arguments.value_given) return FailToRun("elect", "PROPOSAL is missing; --listen only looks on");
  const Result<std::unique_ptr<Session>> session = Session::Open(arguments, kElectionTtlSeconds);
  if (!session.ok()) return Fail("elect", session.status());
  Queue queue(**client, arguments.name);
  const Result<Queue::Place> place = queue.Join((*session)->lease(), arguments.value);
  if (!place.ok()) return Fail("elect", place.status());
  const Status turn = queue.WaitForTurn(*place, [&] { return Interrupted() != 0 || (*session)->lost(); });
  if (!turn.ok()) return End(**client, **session, &queue, *place, Fail("elect", turn));
  const Result<etcdserverpb::RangeResponse> own = queue.Get(*place);
  if (!own.ok()) return End(**client, **session, &queue, *place, Fail("elect", own.status()));
  if (own->kvs_size() > 0) PrintLeader(arguments, *own);
  (*session)->Wait([] { return Interrupted() != 0; });
  return End(**client, **session, &queue, *place, (*session)->lost() ? SessionExpired("elect") : kExitGood);
}

void AddLock(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  const auto arguments = std::make_shared<LockArguments>();
  CLI::App* lock = app.add_subcommand("lock",
                                      "Hold an advisory lock, as etcdctl does. It is not fenced: use `quorate locks "
                                      "run`, unless you share the lock with etcd's clients.");
  lock->add_option("NAME", arguments->name, "lock name")->required();
  lock->add_option("--ttl", arguments->ttl_seconds, "seconds until an unresponsive holder loses the lock")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{9'000'000'000}))
      ->capture_default_str();
  AddConnectionOptions(*lock, arguments.get());
  AddOutputOptions(*lock, arguments.get());
  lock->prefix_command();  // what follows the name is the command
  lock->footer(
      "`quorate lock NAME [--] COMMAND ARGUMENT...` runs the command while holding the\n"
      "lock, releases the lock, and exits with the command's exit status. The command's\n"
      "environment has ETCD_LOCK_KEY and ETCD_LOCK_REV.\n"
      "The lock is advisory. ETCD_LOCK_REV increases with each holder: pass it to the\n"
      "protected resource, and have that resource reject lower values.\n"
      "Examples:\n"
      "  quorate lock deploy\n"
      "  quorate lock deploy -- ./deploy.sh production");
  lock->callback([arguments, action, lock, tail] {
    arguments->command = lock->remaining();
    arguments->command.insert(arguments->command.end(), tail->begin(), tail->end());
    *action = [arguments] {
      if (!arguments->command.empty() && arguments->command[0].starts_with("-")) {
        return FailToRun("lock", "unknown flag " + arguments->command[0] + "; put -- before a command");
      }
      return RunLock(*arguments);
    };
  });
}

void AddElect(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<ElectArguments>();
  CLI::App* elect =
      app.add_subcommand("elect", "Campaign in an election and lead until Ctrl-C, or observe an election.");
  elect->add_option("NAME", arguments->name, "election name")->required();
  CLI::Option* value = elect->add_option("PROPOSAL", arguments->value, "value to publish if elected");
  elect->add_flag("-l,--listen", arguments->listen, "show the current and later leaders, without campaigning");
  AddConnectionOptions(*elect, arguments.get());
  AddOutputOptions(*elect, arguments.get());
  elect->footer(
      "Prints the leader's key and proposal.\n"
      "Examples:\n"
      "  quorate elect primary host-1\n"
      "  quorate elect primary --listen");
  elect->callback([arguments, action, value] {
    arguments->value_given = value->count() > 0;
    *action = [arguments] { return RunElect(*arguments); };
  });
}

}  // namespace quorate::cli
