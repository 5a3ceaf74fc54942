#include "server/routing/room.h"

#include <algorithm>
#include <string>
#include <utility>

#include "coord/errors.h"
#include "frontend/etcd/http/gateway_call.h"

namespace quorate::server::spaces {
namespace {

constexpr int kSweepsForOutcomes = 4;

// Whether the method is a long-lived stream that changes nothing that a restore would bring back.
bool IsPassiveStream(std::string_view path) {
  constexpr std::string_view kPaths[] = {"/etcdserverpb.Watch/Watch",      "/etcdserverpb.Lease/LeaseKeepAlive",
                                         "/etcdserverpb.KV/RangeStream",   "/etcdserverpb.Maintenance/Snapshot",
                                         "/v3electionpb.Election/Observe", "/quorate.v1.Locks/AwaitEnd"};
  return std::ranges::count(kPaths, path) != 0 || path.starts_with("/grpc.");
}

Status DeletedWhileInFlight() {
  return coord::errors::Make(coord::Reason::kTimedOut, StatusCode::kUnavailable,
                             "quorate: the space was deleted while this request was in flight: it may have happened");
}

}  // namespace

// A call's handler, around that of the frontend.
class SpaceFrontend::Visit final : public net::CallHandler {
 public:
  Visit(SpaceFrontend& owner, net::ServerCall& call) : owner_(&owner), slot_(owner.visits_.size()), call_(&call) {
    owner.visits_.push_back(this);
  }
  ~Visit() override { Leave(); }

  bool Open(std::string_view path) {
    if (owner_->furnished()) {
      may_write_ = !IsPassiveStream(path);
      inner_ = owner_->frontend_->Open(path, *call_);
      return inner_ != nullptr;
    }
    buffered_ = std::make_unique<BufferedCall>(BufferedCall{std::string(path)});
    return true;
  }
  bool may_write() const { return may_write_; }
  void GoOn() {
    const std::unique_ptr<BufferedCall> buffered = std::move(buffered_);
    if (call_ == nullptr || !Open(buffered->path)) return;
    for (const std::string& message : buffered->messages) inner_->OnMessage(message);
    if (buffered->half_closed) inner_->OnHalfClose();
  }
  void End(const Status& why) {
    net::ServerCall* const call = call_;
    OnDone();
    Leave();
    if (call != nullptr) call->Finish(why);
  }
  void Leave() {
    inner_.reset();
    buffered_.reset();
    if (owner_ == nullptr) return;
    std::vector<Visit*>& all = std::exchange(owner_, nullptr)->visits_;
    all[slot_] = all.back();
    all[slot_]->slot_ = slot_;
    all.pop_back();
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
  static inline thread_local std::size_t buffered_bytes = 0;  // by all rooms of a reactor: anybody can name more

  struct BufferedCall {
    std::string path;
    std::vector<std::string> messages = {};
    bool half_closed = false;
    ~BufferedCall() {
      for (const std::string& message : messages) buffered_bytes -= sizeof(std::string) + message.size();
    }
  };

  SpaceFrontend* owner_;
  std::size_t slot_;
  net::ServerCall* call_;  // null once it is over
  std::unique_ptr<BufferedCall> buffered_;
  std::unique_ptr<net::CallHandler> inner_;
  bool may_write_ = false;  // false until the call has reached the frontend
};

SpaceFrontend::~SpaceFrontend() {
  while (!visits_.empty()) visits_.back()->Leave();
}

void SpaceFrontend::Furnish(frontend::etcd::Wiring like, std::shared_ptr<SpaceRegistry::Lease> lease) {
  lease_ = std::move(lease);
  coord::Backend* backend = lease_ == nullptr ? &like.backend : lease_->access.backend.get();
  if (lease_ != nullptr) {
    like.options.space = lease_->group;
    like.options.node = &like.backend;
    like.options.shortcuts = &lease_->access.fast_path;
  }
  if (lease_ != nullptr && lease_->access.hub != nullptr) {
    worker_backend_ = std::make_shared<edge::WorkerBackend>(*lease_->access.hub, lease_->access.fast_path, like.executor, window_);
    backend = worker_backend_.get();
    like.options.shortcuts = worker_backend_.get();
  }
  frontend_ =
      std::make_unique<frontend::etcd::EtcdFrontend>(*backend, like.executor, like.random, std::move(like.options));
  for (Visit* visit : visits_) visit->GoOn();
  for (Page& page : std::exchange(waiting_pages_, {})) Handle(page.request, std::move(page.done));
}

void SpaceFrontend::Clear(const Status& why) {
  for (std::size_t i = visits_.size(); i-- > 0;) {  // A call that ends gives its slot to the last one.
    if (i < visits_.size() && !visits_[i]->may_write()) visits_[i]->End(why);
  }
  for (const Page& page : std::exchange(waiting_pages_, {})) page.done(frontend::etcd::ErrorResponse(why));
}

void SpaceFrontend::EndOverdueCalls() {
  if (++sweeps_since_clear_ < kSweepsForOutcomes) return;
  while (!visits_.empty()) visits_.back()->End(DeletedWhileInFlight());
}

std::unique_ptr<net::CallHandler> SpaceFrontend::Open(std::string_view path, net::ServerCall& call) {
  age_ = 0;
  if (worker_backend_ != nullptr) DrawToSpace(call);
  auto visit = std::make_unique<Visit>(*this, call);
  return visit->Open(path) ? std::move(visit) : nullptr;
}

// A connection with a stream that stays open cannot follow its space, so now and then it tells where it is.
void SpaceFrontend::DrawToSpace(net::ServerCall& call) {
  constexpr std::uint64_t kReportEveryCalls = 16;
  edge::MainThreadHub& hub = *lease_->access.hub;
  call.Prefer(hub.reactor);
  if (calls_++ % kReportEveryCalls == 0) hub.client_reactor = reactor_;
}

void SpaceFrontend::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  age_ = 0;
  if (!furnished()) return waiting_pages_.push_back({{request.method, request.target, {}}, std::move(done)});
  ++pages_;
  frontend_->Handle(request, [this, done = std::move(done)](net::HttpResponse response) {
    --pages_;
    done(std::move(response));
  });
}

int SpaceFrontend::Age() {
  return age_ = visits_.empty() && pages_ == 0 ? age_ + 1 : 0;
}

bool SpaceFrontend::Dismantle() {
  frontend_.reset();
  if (worker_backend_ == nullptr) return true;
  if (!worker_backend_->idle()) return false;
  edge::WorkerBackend::Retire(std::move(worker_backend_), std::move(lease_));
  return true;
}

}  // namespace quorate::server::spaces
