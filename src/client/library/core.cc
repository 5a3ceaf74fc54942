#include "client/library/core.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <csignal>
#include <cstdlib>
#include <future>
#include <utility>

#include "client/endpoint.h"
#include "client/library/wire.h"
#include "client/paths.h"
#include "client/profile.h"
#include "env/posix/tls_context.h"

namespace quorate {
namespace {

Error AsError(const Status& status) {
  return {static_cast<ErrorCode>(status.code()), status.message()};
}

Result<std::vector<client::Endpoint>> ResolveEndpoints(const std::string& endpoints, const ClientTls& tls) {
  const bool has_tls_files = !tls.ca_file.empty() || !tls.certificate_file.empty();
  if (!tls.on && !has_tls_files && endpoints.find("https://") == std::string::npos)
    return client::ParseEndpoints(endpoints);
  env::TlsOptions options;
  options.ca_file = tls.ca_file;
  options.certificate_file = tls.certificate_file;
  options.key_file = tls.key_file;
  options.skip_verify = tls.skip_verify;
  options.http = true;
  ASSIGN_OR_RETURN(const std::shared_ptr<env::TlsContext> context, env::TlsContext::Open(std::move(options)));
  return client::ParseEndpoints(endpoints, context);
}

// Fills in the space and the TLS files of `options`, if a profile applies.
Result<std::vector<client::Endpoint>> ResolveCluster(std::string endpoints, ClientOptions* options) {
  const char* const variable = endpoints.empty() ? std::getenv(client::kProfileVariable) : nullptr;
  const std::string path = options->profile.empty() && variable != nullptr ? variable : options->profile;
  if (!path.empty()) {
    ASSIGN_OR_RETURN(const client::Profile profile, client::ReadProfile(path));
    if (endpoints.empty()) endpoints = profile.endpoints;
    if (options->space.empty()) options->space = profile.space;
    options->tls = {.on = true, .ca_file = path, .certificate_file = path, .key_file = path};
  }
  return client::InSpace(options->space, ResolveEndpoints(endpoints, options->tls));
}

}  // namespace

// ---- Operation

Client::Core::Operation::Operation(Core& core, CallOptions options)
    : core_(core), options_(std::move(options)), deadline_timer_(core.context()) {}

void Client::Core::Operation::Begin() {
  const auto timeout = options_.timeout.count() == 0 ? core_.options().timeout : options_.timeout;
  if (timeout != kNoTimeout) {
    deadline_ns_ = net::Reactor::NowNs() + static_cast<std::uint64_t>(std::max<std::int64_t>(timeout.count(), 0));
    deadline_timer_.expires_after(timeout);
    deadline_timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
      if (!error) self->End({ErrorCode::kDeadlineExceeded, "context deadline exceeded"});
    });
  }
  if (options_.stop.stop_possible()) {
    on_stop_.emplace(options_.stop, [this, weak = weak_from_this()] {
      core_.Post([weak] {
        if (const auto self = weak.lock()) self->End({ErrorCode::kCancelled, "context canceled"});
      });
    });
  }
  OnBegin();
}

void Client::Core::Operation::Complete(const Error* error) {
  if (std::exchange(ended_, true)) return;
  const auto self = shared_from_this();
  deadline_timer_.cancel();
  on_stop_.reset();
  OnEnd(error);
  Unregister();
  if (blocks_shutdown() && core_.on_loop()) {
    --core_.shutdown_blockers_;
    core_.StopIfDrained();
  }
}

void Client::Core::Operation::End(const Error& error) {
  Complete(&error);
}

void Client::Core::Operation::Finish() {
  Complete(nullptr);
}

void Client::Core::Operation::Unregister() {
  if (core_.on_loop()) core_.operations_.erase(shared_from_this());
}

// ---- Core

Client::Core::Core(const std::string& endpoints, ClientOptions options)
    : options_(std::move(options)), pid_(::getpid()), work_(context_.get_executor()), reactor_(context_) {
  Result<std::vector<client::Endpoint>> cluster = ResolveCluster(endpoints, &options_);
  if (!cluster.ok()) config_error_ = AsError(cluster.status());
  const client::ConnectionOptions connection{
      .user = options_.user,
      .password = options_.password,
      .connect_timeout_ns = static_cast<std::uint64_t>(std::max<std::int64_t>(options_.connect_timeout.count(), 1)),
      .rotation = {.doublings_max = 3}};
  cluster_ = std::make_unique<client::ClusterConnection>(
      reactor_, cluster.ok() ? std::move(cluster).value() : std::vector<client::Endpoint>(), connection);

  quorate::Get probe{std::string(1, '\0')};
  probe.count_only = probe.serializable = true;
  cluster_->set_probe(client::ClusterConnection::Probe{client::path::kRange, client::Encode(probe)});
}

void Client::Core::Run() {
  if (config_error_) return;
  sigset_t all_signals;  // Block all signals, so that they go to the application's threads.
  sigset_t previous_mask;
  sigfillset(&all_signals);
  pthread_sigmask(SIG_SETMASK, &all_signals, &previous_mask);
  thread_ = std::thread([self = shared_from_this()] { self->context_.run(); });
  pthread_sigmask(SIG_SETMASK, &previous_mask, nullptr);
}

void Client::Core::Finish() {
  if (config_error_ || pid_ != ::getpid()) return;
  if (on_loop()) {
    EndAll();
    return thread_.detach();
  }
  Post([this] { EndAll(); });
  thread_.join();
}

void Client::Core::EndAll() {
  {
    const std::lock_guard lock(mutex_);
    finished_ = true;
  }
  DrainInbox();
  client::ReleaseAllPrestarted(*this);
  for (const bool last : {false, true}) {
    for (const auto& operation : std::vector(operations_.begin(), operations_.end())) {
      if (!operation->blocks_shutdown() && (last || !operation->ends_last())) operation->End(UnusableError());
    }
  }
  shutting_down_ = true;
  StopIfDrained();
}

void Client::Core::StopIfDrained() {
  if (shutting_down_ && shutdown_blockers_ == 0) context_.stop();
}

void Client::Core::Begin(const std::shared_ptr<Operation>& operation, bool defer_wake) {
  if (operation->blocks_shutdown() && on_loop()) return StartOperation(operation);
  if (!Post([this, operation] { StartOperation(operation); }, defer_wake)) operation->End(UnusableError());
}

void Client::Core::StartOperation(const std::shared_ptr<Operation>& operation) {
  operations_.insert(operation);
  if (operation->blocks_shutdown()) ++shutdown_blockers_;
  operation->Begin();
}

bool Client::Core::Post(std::function<void()> action, bool defer_wake) {
  if (config_error_ || pid_ != ::getpid()) return false;
  {
    const std::lock_guard lock(mutex_);
    if (finished_) return false;
    inbox_.push_back(std::move(action));
  }
  if (!defer_wake) Wake();
  return true;
}

void Client::Core::Wake() {
  {
    const std::lock_guard lock(mutex_);
    if (inbox_.empty() || std::exchange(wake_pending_, true)) return;
  }
  boost::asio::post(context_, [this] { DrainInbox(); });
}

void Client::Core::RunAndWait(const std::function<void()>& action) {
  if (on_loop()) return action();
  std::promise<void> done;
  const bool posted = Post([&action, &done] {
    action();
    done.set_value();
  });
  if (posted) done.get_future().wait();
}

void Client::Core::DrainInbox() {
  std::vector<std::function<void()>> inbox;
  {
    const std::lock_guard lock(mutex_);
    inbox.swap(inbox_);
    wake_pending_ = false;
  }
  for (const auto& action : inbox) action();
}

Error Client::Core::UnusableError() const {
  if (config_error_) return *config_error_;
  if (pid_ != ::getpid()) {
    return {ErrorCode::kFailedPrecondition, "this client was made before a fork: the child makes one of its own"};
  }
  return {ErrorCode::kCancelled, "the client has ended"};
}

}  // namespace quorate
