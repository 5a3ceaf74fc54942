#include "client/library/core.h"

#include <unistd.h>

#include <boost/asio/post.hpp>
#include <csignal>
#include <future>
#include <utility>

#include "client/endpoint.h"
#include "env/posix/tls_context.h"

namespace quorate {
namespace {

Error AsError(const Status& status) {
  return {static_cast<ErrorCode>(status.code()), status.message()};
}

Result<std::vector<client::Endpoint>> Open(const std::string& endpoints, const ClientTls& tls) {
  const bool files = !tls.ca_file.empty() || !tls.certificate_file.empty();
  if (!tls.on && !files && endpoints.find("https://") == std::string::npos) return client::ParseEndpoints(endpoints);
  env::TlsOptions options;
  options.ca_file = tls.ca_file;
  options.certificate_file = tls.certificate_file;
  options.key_file = tls.key_file;
  options.skip_verify = tls.skip_verify;
  options.http = true;
  const Result<std::shared_ptr<env::TlsContext>> context = env::TlsContext::Open(std::move(options));
  if (!context.ok()) return context.status();
  return client::ParseEndpoints(endpoints, *context);
}

}  // namespace

// ---- Operation

Client::Core::Operation::Operation(Core& core, CallOptions options)
    : core_(core), options_(std::move(options)), deadline_(core.context()) {}

void Client::Core::Operation::Begin() {
  const auto timeout = options_.timeout.count() == 0 ? core_.options().timeout : options_.timeout;
  if (timeout != kNoTimeout) {
    limit_ = std::chrono::steady_clock::now() + timeout;
    deadline_.expires_at(*limit_);
    deadline_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
      if (!error) self->End({ErrorCode::kDeadlineExceeded, "context deadline exceeded"});
    });
  }
  if (options_.stop.stop_possible()) {
    on_stop_.emplace(options_.stop, [this, weak = weak_from_this()] {
      core_.Perform([weak] {
        if (const auto self = weak.lock()) self->End({ErrorCode::kCancelled, "context canceled"});
      });
    });
  }
  OnBegin();
}

void Client::Core::Operation::Over(const Error* why) {
  if (std::exchange(ended_, true)) return;
  const auto self = shared_from_this();
  deadline_.cancel();
  on_stop_.reset();
  OnEnd(why);
  if (!lingers()) Gone();
  if (parting() && core_.on_loop()) {
    --core_.parting_;
    core_.StopWhenSilent();
  }
}

void Client::Core::Operation::End(const Error& why) {
  Over(&why);
}

void Client::Core::Operation::Finish() {
  Over(nullptr);
}

void Client::Core::Operation::Gone() {
  if (core_.on_loop()) core_.operations_.erase(shared_from_this());
}

std::uint64_t Client::Core::Operation::left_ns() const {
  if (!limit_) return 0;
  const auto left = (*limit_ - std::chrono::steady_clock::now()).count();
  return left > 0 ? static_cast<std::uint64_t>(left) : 1;
}

// ---- Core

Client::Core::Core(const std::string& endpoints, ClientOptions options)
    : options_(std::move(options)), process_(::getpid()), work_(context_.get_executor()), reactor_(context_) {
  Result<std::vector<client::Endpoint>> members = client::InSpace(options_.space, Open(endpoints, options_.tls));
  if (!members.ok()) wrong_ = AsError(members.status());
  members_ = std::make_unique<client::Members>(
      reactor_, members.ok() ? std::move(members).value() : std::vector<client::Endpoint>(), options_);
}

void Client::Core::Run() {
  if (wrong_) return;
  sigset_t all;  // signals are for the program's own threads
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([self = shared_from_this()] { self->context_.run(); });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void Client::Core::Finish() {
  if (wrong_ || process_ != ::getpid()) return;
  if (on_loop()) {
    EndAll();
    return thread_.detach();
  }
  Perform([this] { EndAll(); });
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
      if (!operation->parting() && (last || !operation->ends_last())) operation->End(Refusal());
    }
  }
  ending_ = true;
  StopWhenSilent();
}

void Client::Core::StopWhenSilent() {
  if (ending_ && parting_ == 0) context_.stop();
}

void Client::Core::Begin(const std::shared_ptr<Operation>& operation, bool unhurried) {
  if (operation->parting() && on_loop()) return Admit(operation);
  if (!Perform([this, operation] { Admit(operation); }, unhurried)) operation->End(Refusal());
}

void Client::Core::Admit(const std::shared_ptr<Operation>& operation) {
  operations_.insert(operation);
  if (operation->parting()) ++parting_;
  operation->Begin();
}

bool Client::Core::Perform(std::function<void()> act, bool unhurried) {
  if (wrong_ || process_ != ::getpid()) return false;
  {
    const std::lock_guard lock(mutex_);
    if (finished_) return false;
    inbox_.push_back(std::move(act));
  }
  if (!unhurried) Wake();
  return true;
}

void Client::Core::Wake() {
  {
    const std::lock_guard lock(mutex_);
    if (inbox_.empty() || std::exchange(woken_, true)) return;
  }
  boost::asio::post(context_, [this] { DrainInbox(); });
}

void Client::Core::PerformNow(const std::function<void()>& act) {
  if (on_loop()) return act();
  std::promise<void> done;
  const bool runs = Perform([&act, &done] {
    act();
    done.set_value();
  });
  if (runs) done.get_future().wait();
}

void Client::Core::DrainInbox() {
  std::vector<std::function<void()>> inbox;
  {
    const std::lock_guard lock(mutex_);
    inbox.swap(inbox_);
    woken_ = false;
  }
  for (const auto& act : inbox) act();
}

Error Client::Core::Refusal() const {
  if (wrong_) return *wrong_;
  if (process_ != ::getpid()) {
    return {ErrorCode::kFailedPrecondition, "this client was made before a fork: the child makes one of its own"};
  }
  return {ErrorCode::kCancelled, "the client has ended"};
}

}  // namespace quorate
