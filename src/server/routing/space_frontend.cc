#include "server/routing/space_frontend.h"

#include <algorithm>
#include <string>
#include <utility>

#include "coord/errors.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/http/gateway_call.h"
#include "frontend/etcd/rpc_methods.h"

namespace quorate::server {
namespace {

constexpr int kSweepsForOutcomes = 4;

Status DeletedWhileInFlight() {
  return coord::errors::Make(Reason::kTimedOut, StatusCode::kUnavailable,
                             "quorate: the space was deleted while this request was in flight: it may have happened");
}

}  // namespace

// Wraps the frontend's handler of one RPC. Buffers the RPC's messages until the frontend exists.
class SpaceFrontend::TrackedCall final : public net::CallHandler {
 public:
  TrackedCall(SpaceFrontend& owner, net::ServerCall& call)
      : owner_(&owner), slot_(owner.open_calls_.size()), call_(&call) {
    owner.open_calls_.push_back(this);
  }
  ~TrackedCall() override { Detach(); }

  bool Open(std::string_view path) {
    if (owner_->initialized()) {
      const frontend::etcd::RpcMethod* method = frontend::etcd::FindRpcMethod(path);
      may_write_ = method != nullptr && !method->Has(frontend::etcd::RpcMethod::kPassive);
      inner_ = owner_->frontend_->Open(path, *call_);
      return inner_ != nullptr;
    }
    buffered_ = std::make_unique<BufferedCall>(BufferedCall{std::string(path)});
    return true;
  }
  bool may_write() const { return may_write_; }
  std::uint64_t arrival() const { return arrival_; }
  void Resume() {
    const std::unique_ptr<BufferedCall> buffered = std::move(buffered_);
    if (call_ == nullptr || !Open(buffered->path)) return;
    for (const std::string& message : buffered->messages) inner_->OnMessage(message);
    if (buffered->half_closed) inner_->OnHalfClose();
  }
  void End(const Status& error) {
    net::ServerCall* const call = call_;
    OnDone();
    Detach();
    if (call != nullptr) frontend::etcd::FinishCall(*call, error);
  }
  void Detach() {
    inner_.reset();
    buffered_.reset();
    if (owner_ == nullptr) return;
    std::vector<TrackedCall*>& calls = std::exchange(owner_, nullptr)->open_calls_;
    calls[slot_] = calls.back();
    calls[slot_]->slot_ = slot_;
    calls.pop_back();
  }

  void OnMessage(std::string_view message) override {
    if (inner_ != nullptr) return inner_->OnMessage(message);
    if (buffered_ == nullptr) return;
    if (buffered_bytes > kBufferedBytesMax) return End(coord::errors::TooManyRequests());
    buffered_bytes += sizeof(std::string) + message.size();
    buffered_->messages.emplace_back(message);
  }
  void OnHalfClose() override {
    if (inner_ != nullptr) return inner_->OnHalfClose();
    if (buffered_ != nullptr) buffered_->half_closed = true;
  }
  void OnWritable() override {
    if (inner_ != nullptr) inner_->OnWritable();
  }
  void OnDone() override {
    if (std::exchange(call_, nullptr) != nullptr && inner_ != nullptr) inner_->OnDone();
  }

 private:
  static constexpr std::size_t kBufferedBytesMax = 64 << 20;
  // The limit is per thread, not per space, because any client can create more frontends by naming more spaces.
  static inline thread_local std::size_t buffered_bytes = 0;

  struct BufferedCall {
    std::string path;
    std::vector<std::string> messages = {};
    bool half_closed = false;
    ~BufferedCall() {
      for (const std::string& message : messages) buffered_bytes -= sizeof(std::string) + message.size();
    }
  };

  SpaceFrontend* owner_;
  const std::uint64_t arrival_ = ++owner_->calls_opened_;
  std::size_t slot_;
  net::ServerCall* call_;  // Null once the call has ended.
  std::unique_ptr<BufferedCall> buffered_;
  std::unique_ptr<net::CallHandler> inner_;
  bool may_write_ = false;  // False until the call has reached the frontend.
};

SpaceFrontend::~SpaceFrontend() {
  while (!open_calls_.empty()) open_calls_.back()->Detach();
}

void SpaceFrontend::Init(frontend::etcd::Wiring wiring, std::shared_ptr<SpaceRegistry::Handle> handle) {
  handle_ = std::move(handle);
  coord::Backend* backend = handle_ == nullptr ? &wiring.backend : handle_->access.backend.get();
  if (handle_ != nullptr) {
    wiring.options.space = handle_->group;
    wiring.options.auth.protection = handle_->protection;
    wiring.options.requests = handle_->requests;
    wiring.options.shortcuts = &handle_->access.fast_path;
  }
  if (handle_ != nullptr && handle_->access.hub != nullptr) {
    worker_backend_ = std::make_shared<worker::WorkerBackend>(*handle_->access.hub, handle_->access.fast_path,
                                                              wiring.executor, window_);
    backend = worker_backend_.get();
    wiring.options.shortcuts = worker_backend_.get();
  }
  frontend_ = std::make_unique<frontend::etcd::EtcdFrontend>(*backend, wiring.executor, wiring.random,
                                                             std::move(wiring.options));
  std::vector<TrackedCall*> buffered = open_calls_;  // A call that has ended has given its slot to a later one.
  std::ranges::sort(buffered, {}, &TrackedCall::arrival);
  for (TrackedCall* tracked : buffered) tracked->Resume();
  for (QueuedHttpRequest& queued : std::exchange(queued_http_requests_, {}))
    Handle(queued.request, std::move(queued.done));
}

void SpaceFrontend::CancelCalls(const Status& error) {
  for (std::size_t i = open_calls_.size(); i-- > 0;) {  // A call that ends gives its slot to the last one.
    if (i < open_calls_.size() && !open_calls_[i]->may_write()) open_calls_[i]->End(error);
  }
  for (const QueuedHttpRequest& queued : std::exchange(queued_http_requests_, {}))
    queued.done(frontend::etcd::ErrorResponse(error));
}

void SpaceFrontend::EndOverdueCalls() {
  if (++sweeps_since_cancel_ < kSweepsForOutcomes) return;
  while (!open_calls_.empty()) open_calls_.back()->End(DeletedWhileInFlight());
}

std::unique_ptr<net::CallHandler> SpaceFrontend::Open(std::string_view path, net::ServerCall& call) {
  idle_sweeps_ = 0;
  if (worker_backend_ != nullptr) PreferSpaceThread(call);
  auto tracked = std::make_unique<TrackedCall>(*this, call);
  return tracked->Open(path) ? std::move(tracked) : nullptr;
}

// Asks the connection to move to the thread that runs the space. A connection with an open stream cannot move, so every
// 16th call also reports its thread, which lets the space move to the client instead.
void SpaceFrontend::PreferSpaceThread(net::ServerCall& call) {
  constexpr std::uint64_t kReportEveryCalls = 16;
  worker::MainThreadHub& hub = *handle_->access.hub;
  call.Prefer(hub.preferred_reactor);
  if (call_count_++ % kReportEveryCalls == 0) hub.client_reactor = reactor_;
}

void SpaceFrontend::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  idle_sweeps_ = 0;
  if (!initialized()) return queued_http_requests_.push_back({{request.method, request.target, {}}, std::move(done)});
  ++http_in_flight_;
  frontend_->Handle(request, [this, done = std::move(done)](net::HttpResponse response) {
    --http_in_flight_;
    done(std::move(response));
  });
}

int SpaceFrontend::UpdateIdleSweeps() {
  return idle_sweeps_ = open_calls_.empty() && http_in_flight_ == 0 ? idle_sweeps_ + 1 : 0;
}

bool SpaceFrontend::TryShutDown() {
  frontend_.reset();
  if (worker_backend_ == nullptr) return true;
  if (!worker_backend_->idle()) return false;
  worker::WorkerBackend::Retire(std::move(worker_backend_), std::move(handle_));
  return true;
}

}  // namespace quorate::server
