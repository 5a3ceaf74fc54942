#include "cli/data/locks/run.h"

#include <poll.h>
#include <quorate/locks.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <utility>

#include "cli/data/locks/lock_print.h"
#include "cli/data/locks/partition_jobs.h"
#include "cli/data/locks/periodic_job.h"
#include "cli/data/locks/supervisor.h"
#include "client/boot_time.h"
#include "client/error_reasons.h"
#include "client/library/partitions.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

constexpr char kLocksRunCommand[] = "locks run";
constexpr char kLockThreadVariable[] = "QUORATE_LOCK_THREAD";
constexpr int kGracesPerTtl = 5;                // The time between SIGTERM and SIGKILL is the TTL divided by this.
constexpr int kDeadlineUpdateIntervalMs = 100;  // A renewal reaches the supervisor within 5% of the minimum TTL.

// EventWaiter lets the main thread sleep until a signal that must be forwarded arrives, or until the client's thread
// calls Wake. It blocks those signals and reads them from a signalfd.
class EventWaiter {
 public:
  EventWaiter() {
    sigset_t forwarded;
    sigemptyset(&forwarded);
    for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2}) {
      struct sigaction current = {};
      ::sigaction(signal, nullptr, &current);
      if (current.sa_handler != SIG_IGN) sigaddset(&forwarded, signal);  // Respect nohup.
    }
    signal_fd_ = ::signalfd(-1, &forwarded, SFD_NONBLOCK | SFD_CLOEXEC);
    sigaddset(&forwarded, SIGPIPE);  // A write to a closed pipe must not kill this process.
    ::sigprocmask(SIG_BLOCK, &forwarded, &original_mask_);
  }
  EventWaiter(const EventWaiter&) = delete;
  EventWaiter& operator=(const EventWaiter&) = delete;
  ~EventWaiter() {
    ::close(signal_fd_);
    ::close(wake_fd_);
  }

  const sigset_t& original_mask() const { return original_mask_; }
  void Wake() const { ::eventfd_write(wake_fd_, 1); }
  // Waits for at most kDeadlineUpdateIntervalMs. Returns true if `fd` is readable.
  bool Wait(int fd = -1) const {
    pollfd fds[] = {{fd, POLLIN, 0}, {signal_fd_, POLLIN, 0}, {wake_fd_, POLLIN, 0}};
    ::poll(fds, 3, kDeadlineUpdateIntervalMs);
    eventfd_t count = 0;
    ::eventfd_read(wake_fd_, &count);
    return fds[0].revents != 0;
  }
  std::optional<signalfd_siginfo> TakeSignal() {
    signalfd_siginfo signal{};
    if (::read(signal_fd_, &signal, sizeof signal) <= 0) return std::nullopt;
    if (signal.ssi_signo == SIGINT) got_interrupt_ = true;
    return signal;
  }
  // Re-raises SIGINT, because a shell aborts its loop or script after Ctrl-C only if the child died from the signal.
  void DieIfInterrupted() const {
    if (got_interrupt_) std::raise(SIGINT);
    ::sigprocmask(SIG_SETMASK, &original_mask_, nullptr);
  }

 private:
  sigset_t original_mask_{};
  bool got_interrupt_ = false;
  int signal_fd_ = -1;
  const int wake_fd_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
};

void PrintRunNotice(const std::string& text) {
  std::fprintf(stderr, "quorate %s: %s\n", kLocksRunCommand, Printable(text).c_str());
}

Result<quorate::ClientOptions> MakeLibraryClientOptions(const ConnectionArguments& connection) {
  if (const auto endpoints = Endpoints(connection); !endpoints.ok()) return endpoints.status();
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(connection));
  const bool unverified = connection.insecure_skip_verify;
  return quorate::ClientOptions{.user = options.user,
                                .password = options.password,
                                .tls = {unverified || !connection.insecure_transport, connection.cacert,
                                        connection.cert, connection.key, unverified},
                                .timeout = std::chrono::nanoseconds(options.timeout_ns),
                                .space = connection.space};
}

// A nested `locks run` inherits the outer run's thread id, so the server treats both as one actor. This matches their
// behavior: the outer run releases nothing while the inner run waits.
std::uint64_t InheritLockThreadId() {
  const char* const outer = std::getenv(kLockThreadVariable);
  std::uint64_t thread = outer == nullptr ? 0 : std::strtoull(outer, nullptr, 10);
  if (thread == 0) thread = ThisLockThread();
  ::setenv(kLockThreadVariable, std::to_string(thread).c_str(), 1);
  return thread;
}

TakeLock BuildTakeLockRequest(const LockRequestArguments& arguments, const EventWaiter& waiter) {
  TakeLock request{.name = arguments.name, .places = arguments.places, .wait = arguments.wait};
  if (arguments.shared) request.mode = TakeLock::Mode::kShared;
  if (arguments.places != 0) request.mode = TakeLock::Mode::kSemaphore;
  request.options.ttl = std::chrono::seconds(arguments.ttl_seconds);
  request.options.owner = arguments.owner;
  request.options.on_lost = [&waiter](const quorate::Error&) { waiter.Wake(); };
  return request;
}

std::chrono::nanoseconds GracePeriod(const LockRequestArguments& arguments) {
  return std::chrono::nanoseconds(std::chrono::seconds(arguments.ttl_seconds)) / kGracesPerTtl;
}

// LockMonitor keeps the supervisor's deadline in step with the lock, and forwards signals to the commands.
class LockMonitor {
 public:
  LockMonitor(const quorate::Grant& grant, Supervisor& supervisor, EventWaiter& waiter)
      : grant_(grant), supervisor_(supervisor), waiter_(waiter) {
    UpdateDeadline();
  }

  // Call it after each EventWaiter::Wait.
  void Update() {
    UpdateDeadline();
    ForwardSignals();

    using State = quorate::Grant::State;
    const State state = grant_.state();
    if (std::exchange(reported_state_, state) == state || state == State::kLost) return;
    PrintRunNotice(grant_.token().lock +
                   (state == State::kHeld ? " is renewed again" : " is in doubt: it cannot be renewed on any member"));
  }

  int ending_signal() const { return ending_signal_; }  // The first signal that asked the commands to end, or zero.

 private:
  void UpdateDeadline() {
    const auto current = client::BootTime();  // Read first, so that a pause here only makes the deadline earlier.
    const auto remaining = grant_.left();
    if (remaining.count() > 0) {
      supervisor_.AllowUntil(current + remaining);
    } else {
      supervisor_.Stop();
    }
  }

  void ForwardSignals() {
    while (const auto received = waiter_.TakeSignal()) {
      const int signal = static_cast<int>(received->ssi_signo);
      // The terminal already sends Ctrl-C to the command, and many programs treat a second one as a forced stop.
      const bool from_terminal = received->ssi_code == SI_KERNEL && signal != SIGHUP;
      if (!from_terminal) supervisor_.Signal(signal);
      if (ending_signal_ == 0 && signal != SIGUSR1 && signal != SIGUSR2) ending_signal_ = signal;
    }
  }

  const quorate::Grant& grant_;
  Supervisor& supervisor_;
  EventWaiter& waiter_;
  quorate::Grant::State reported_state_ = quorate::Grant::State::kHeld;
  int ending_signal_ = 0;
};

// Returns the command's exit status, or nullopt if the command was terminated.
std::optional<int> RunOneJob(std::int64_t token, LockMonitor& monitor, Supervisor& supervisor, EventWaiter& waiter) {
  supervisor.Start(token);
  do {
    monitor.Update();
  } while (!waiter.Wait(supervisor.fd()));

  const std::vector<Supervisor::JobEnd> ends = supervisor.TakeEnds();
  supervisor.Finish();
  return ends.empty() ? std::nullopt : ends.front().status;
}

void ReleaseLock(quorate::Grant& grant) {
  const Reply<quorate::Done> released = grant.Release();
  if (!released.ok())
    PrintRunNotice((grant.lost().stop_requested() ? "" : "could not release the lock, so it will expire: ") +
                   released.error().text);
}

int ReportRunFailure(const quorate::Error& error) {
  return ReportLockFailure(kLocksRunCommand,
                           client::WithReason(Status(static_cast<StatusCode>(error.code), error.text)));
}

int ReportClaimedPeriod(const std::string& name) {
  PrintRunNotice(name + " is already claimed for this period: the command was skipped");
  return 0;
}

// Repeats `attempt` while a rate limit refuses it, unless a signal arrives. Such a request has had no effect.
template <class Attempt>
auto RetryUnderLimit(EventWaiter& waiter, const Attempt& attempt) {
  const auto give_up_at = std::chrono::steady_clock::now() + std::chrono::nanoseconds(kLimitWaitNs);
  for (;;) {
    auto reply = attempt();
    const bool is_limited = !reply.ok() && client::ReasonOfText(reply.error().text) == Reason::kTooManyRequests;
    if (!is_limited || std::chrono::steady_clock::now() >= give_up_at) return reply;

    ReportWaitForLimit();
    waiter.Wait();
    if (waiter.TakeSignal()) return reply;
  }
}

// A signal cancels the request, and its number is stored in `interrupted`.
template <class Request>
Reply<quorate::Grant> AwaitGrant(quorate::Client& client, const Request& request, EventWaiter& waiter,
                                 int* interrupted) {
  const auto promise = std::make_shared<std::promise<Reply<quorate::Grant>>>();
  auto future = promise->get_future();
  const auto on_reply = [promise, &waiter](Reply<quorate::Grant> reply) {
    promise->set_value(std::move(reply));
    waiter.Wake();
  };
  std::stop_source cancel;
  if (*interrupted != 0) cancel.request_stop();
  client.Start(request, on_reply, {.stop = cancel.get_token()});

  while (future.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    waiter.Wait();
    if (const auto signal = waiter.TakeSignal()) {
      *interrupted = static_cast<int>(signal->ssi_signo);
      cancel.request_stop();
    }
  }
  return future.get();
}

int AcquireLockAndRun(const ConnectionArguments& connection, const quorate::ClientOptions& options,
                      const LockRequestArguments& arguments, const std::vector<std::string>& command,
                      EventWaiter& waiter) {
  TakeLock request = BuildTakeLockRequest(arguments, waiter);
  request.options.thread = InheritLockThreadId();
  Supervisor supervisor;
  const Status forked = supervisor.Fork(command, GracePeriod(arguments), waiter.original_mask());
  if (!forked.ok()) return FailToRun(kLocksRunCommand, forked.message());

  quorate::Client client(connection.endpoints, options);
  std::unique_ptr<client::EtcdClient> clock;
  std::optional<PeriodicJob> job;
  if (arguments.once_per) {  // Do not wait for the lock while this period's run holds it.
    Result<std::unique_ptr<client::EtcdClient>> made = MakeClient(connection);
    if (!made.ok()) return FailToRun(kLocksRunCommand, made.status().message());
    clock = *std::move(made);
    job.emplace(client, *clock, arguments.name,
                Schedule{*arguments.once_per, arguments.period_offset, arguments.repeats_interrupted});
    const Reply<bool> is_due = RetryUnderLimit(waiter, [&] { return job->IsDue(); });
    if (!is_due.ok()) return ReportRunFailure(is_due.error());
    if (!*is_due) return ReportClaimedPeriod(arguments.name);
  }

  int interrupted = 0;
  Reply<quorate::Grant> grant =
      RetryUnderLimit(waiter, [&] { return AwaitGrant(client, request, waiter, &interrupted); });
  if (interrupted != 0) return 128 + interrupted;
  if (!grant.ok()) return ReportRunFailure(grant.error());
  if (job) {
    const Reply<bool> won = RetryUnderLimit(waiter, [&] { return job->Claim(*grant); });
    if (!won.ok()) return ReportRunFailure(won.error());
    if (!*won) return ReportClaimedPeriod(arguments.name);
  }

  LockMonitor monitor(*grant, supervisor, waiter);
  const std::optional<int> status = RunOneJob(grant->token().number, monitor, supervisor, waiter);
  if (!status) PrintRunNotice(arguments.name + " is lost: the command was terminated");
  if (job) {
    const char* end = status == 0 ? "succeeded" : "failed";
    if (monitor.ending_signal() != 0 || !status) end = "interrupted";
    const Reply<quorate::Done> recorded = RetryUnderLimit(waiter, [&] { return job->RecordEnd(*grant, end); });
    if (!recorded.ok()) PrintRunNotice("could not record how the run has ended: " + recorded.error().text);
  }

  ReleaseLock(*grant);
  return status.value_or(kExitLockLost);
}

int JoinWorkersAndRun(const ConnectionArguments& connection, const quorate::ClientOptions& options,
                      const LockRequestArguments& arguments, const std::vector<std::string>& command,
                      EventWaiter& waiter) {
  ::unsetenv(kLockThreadVariable);  // The commands run in parallel, so each is an actor of its own.
  Supervisor supervisor;
  const Status forked = supervisor.Fork(command, GracePeriod(arguments), waiter.original_mask());
  if (!forked.ok()) return FailToRun(kLocksRunCommand, forked.message());

  PartitionJobs jobs(arguments.name, supervisor, PrintRunNotice);
  client::JoinWorkers request{.lock = BuildTakeLockRequest(arguments, waiter),
                              .on_changes = [&jobs, &waiter](client::PartitionChanges changes) {
                                jobs.OnChanges(std::move(changes));
                                waiter.Wake();
                              }};
  request.lock.places = arguments.partitions;
  quorate::Client client(connection.endpoints, options);
  int interrupted = 0;
  Reply<quorate::Grant> grant =
      RetryUnderLimit(waiter, [&] { return AwaitGrant(client, request, waiter, &interrupted); });
  if (interrupted != 0) return 128 + interrupted;
  if (!grant.ok()) return ReportRunFailure(grant.error());

  // A command that ignored the signal would keep all partitions of this worker idle, so it gets only a grace period.
  std::optional<std::chrono::nanoseconds> stop_at;
  LockMonitor monitor(*grant, supervisor, waiter);
  for (;;) {
    monitor.Update();
    if (monitor.ending_signal() != 0 && !stop_at) {
      jobs.StartNoMoreJobs();
      stop_at = client::BootTime() + GracePeriod(arguments);
    }
    jobs.Update(client);
    const bool is_leaving = stop_at && (!jobs.has_running_jobs() || client::BootTime() >= *stop_at);
    if (is_leaving || supervisor.has_exited()) break;

    if (grant->state() == quorate::Grant::State::kHeld) jobs.StartDueJobs();
    waiter.Wait(supervisor.fd());
  }

  const bool is_lost = supervisor.has_exited();
  supervisor.Finish();
  if (is_lost) PrintRunNotice(arguments.name + " is lost: the commands were terminated");
  ReleaseLock(*grant);
  return is_lost ? kExitLockLost : 128 + monitor.ending_signal();
}

}  // namespace

int ReportLockFailure(const std::string& command, const Status& status) {
  const int default_exit = Fail(command, {status.code(), Printable(status.message()), status.reason()});
  if (status.code() == StatusCode::kAlreadyExists) return kExitLockBusy;
  return status.code() == StatusCode::kAborted ? kExitDeadlock : default_exit;
}

int RunUnderLock(const ConnectionArguments& connection, const LockRequestArguments& arguments,
                 const std::vector<std::string>& command) {
  if (command.empty()) return FailToRun(kLocksRunCommand, "requires a command: quorate locks run NAME -- COMMAND...");
  const Result<quorate::ClientOptions> options = MakeLibraryClientOptions(connection);
  if (!options.ok()) return FailToRun(kLocksRunCommand, options.status().message());
  EventWaiter waiter;
  const auto run = arguments.partitions == 0 ? AcquireLockAndRun : JoinWorkersAndRun;
  const int status = run(connection, *options, arguments, command, waiter);
  if (status == 128 + SIGINT) waiter.DieIfInterrupted();
  return status;
}

}  // namespace quorate::cli
