#include "frontend/etcd/recipes/recipes_service.h"

#include <string>
#include <string_view>
#include <utility>

#include "etcd/rpc.pb.h"
#include "etcd/v3election.pb.h"
#include "etcd/v3lock.pb.h"
#include "frontend/etcd/calls/local_steps.h"
#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/recipes/observe_call.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::int64_t kProclaimTtlSeconds = 60;

Status NotLeader() {
  return {StatusCode::kUnknown, "election: not leader"};
}
Status NoLeaderElected() {
  return {StatusCode::kUnknown, "election: no leader"};
}
Status MissingLeaderKey() {
  return {StatusCode::kUnknown, "\"leader\" field must be provided"};
}

// One request, steps inside, one answer.
template <class Request>
class SteppedCall : public net::CallHandler {
 public:
  SteppedCall(RecipesService& service, net::ServerCall& call)
      : service_(service),
        caller_(std::make_shared<const Caller>(call)),
        steps_(service.executor(), service.open(), caller_),
        reply_(call) {}
  void OnMessage(std::string_view message) final {
    if (std::exchange(received_, true)) return;
    Request request;
    if (ParseRequest(message, &request, reply_)) Run(request);
  }
  void OnHalfClose() final {
    if (!received_) reply_.Fail(MissingRequest());
  }
  void OnDone() override { reply_.Abandon(); }

 protected:
  virtual void Run(const Request& request) = 0;

  RecipesService& service_;
  const std::shared_ptr<const Caller> caller_;
  LocalSteps steps_;
  Reply reply_;

 private:
  bool received_ = false;
};

template <class Request>
class AcquiringCall : public SteppedCall<Request> {
 public:
  using SteppedCall<Request>::SteppedCall;
  void OnDone() final {
    SteppedCall<Request>::OnDone();
    if (acquisition_ != nullptr) std::exchange(acquisition_, nullptr)->Cancel();
  }

 protected:
  void Acquire(Acquisition::Want want) {
    acquisition_ =
        this->service_.Acquire(this->caller_, std::move(want), [this](const Result<Acquisition::Held>& held) {
          acquisition_ = nullptr;
          if (!held.ok()) return this->reply_.Fail(held.status());
          Answer(*held);
        });
  }
  virtual void Answer(const Acquisition::Held& held) = 0;

 private:
  Acquisition* acquisition_ = nullptr;  // null once it is over
};

class LockCall final : public AcquiringCall<v3lockpb::LockRequest> {
 public:
  using AcquiringCall::AcquiringCall;

 private:
  void Run(const v3lockpb::LockRequest& request) override { Acquire({request.name(), request.lease(), std::nullopt}); }
  void Answer(const Acquisition::Held& held) override {
    v3lockpb::LockResponse answer;
    *answer.mutable_header() = held.header;
    answer.set_key(held.key);
    reply_.Send(answer);
  }
};

class CampaignCall final : public AcquiringCall<v3electionpb::CampaignRequest> {
 public:
  using AcquiringCall::AcquiringCall;

 private:
  void Run(const v3electionpb::CampaignRequest& request) override {
    name_ = request.name();
    Acquire({request.name(), request.lease(), request.value()});
  }
  void Answer(const Acquisition::Held& held) override {
    v3electionpb::CampaignResponse answer;
    *answer.mutable_header() = held.header;
    answer.mutable_leader()->set_name(name_);
    answer.mutable_leader()->set_key(held.key);
    answer.mutable_leader()->set_rev(held.revision);
    answer.mutable_leader()->set_lease(held.lease);
    reply_.Send(answer);
  }
  std::string name_;
};

class UnlockCall final : public SteppedCall<v3lockpb::UnlockRequest> {
 public:
  using SteppedCall::SteppedCall;

 private:
  void Run(const v3lockpb::UnlockRequest& request) override {
    etcdserverpb::DeleteRangeRequest deletion;
    deletion.set_key(request.key());
    steps_.Ask<etcdserverpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", deletion,
                                                  [this](const Result<etcdserverpb::DeleteRangeResponse>& deleted) {
                                                    if (!deleted.ok()) return reply_.Fail(deleted.status());
                                                    v3lockpb::UnlockResponse answer;
                                                    *answer.mutable_header() = deleted->header();
                                                    reply_.Send(answer);
                                                  });
  }
};

// What a leader does with its key, as long as it is the one that it was elected with.
template <class Request, class Answer>
class LeaderKeyCall : public SteppedCall<Request> {
 public:
  using SteppedCall<Request>::SteppedCall;

 protected:
  void Change(const v3electionpb::LeaderKey& leader, const etcdserverpb::RequestOp& operation, bool must_lead) {
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare* compare = txn.add_compare();
    compare->set_key(leader.key());
    compare->set_target(etcdserverpb::Compare::CREATE);
    compare->set_create_revision(leader.rev());
    *txn.add_success() = operation;
    this->steps_.template Ask<etcdserverpb::TxnResponse>(
        "/etcdserverpb.KV/Txn", txn, [this, must_lead](const Result<etcdserverpb::TxnResponse>& done) {
          if (!done.ok()) return this->reply_.Fail(done.status());
          if (must_lead && !done->succeeded()) return this->reply_.Fail(NotLeader());
          Answer answer;
          *answer.mutable_header() = done->header();
          this->reply_.Send(answer);
        });
  }
};

class ProclaimCall final : public LeaderKeyCall<v3electionpb::ProclaimRequest, v3electionpb::ProclaimResponse> {
 public:
  using LeaderKeyCall::LeaderKeyCall;

 private:
  void Run(const v3electionpb::ProclaimRequest& request) override {
    if (!request.has_leader()) return reply_.Fail(MissingLeaderKey());
    if (request.leader().lease() != 0) return Proclaim(request, request.leader().lease());
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(kProclaimTtlSeconds);
    steps_.Ask<etcdserverpb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", grant,
        [this, request](const Result<etcdserverpb::LeaseGrantResponse>& granted) {
          if (!granted.ok()) return reply_.Fail(granted.status());
          Proclaim(request, granted->id());
        });
  }
  void Proclaim(const v3electionpb::ProclaimRequest& request, std::int64_t lease) {
    etcdserverpb::RequestOp operation;
    operation.mutable_request_put()->set_key(request.leader().key());
    operation.mutable_request_put()->set_value(request.value());
    operation.mutable_request_put()->set_lease(lease);
    Change(request.leader(), operation, true);
  }
};

class ResignCall final : public LeaderKeyCall<v3electionpb::ResignRequest, v3electionpb::ResignResponse> {
 public:
  using LeaderKeyCall::LeaderKeyCall;

 private:
  void Run(const v3electionpb::ResignRequest& request) override {
    if (!request.has_leader()) return reply_.Fail(MissingLeaderKey());
    etcdserverpb::RequestOp operation;
    operation.mutable_request_delete_range()->set_key(request.leader().key());
    Change(request.leader(), operation, false);
  }
};

class LeaderCall final : public SteppedCall<v3electionpb::LeaderRequest> {
 public:
  using SteppedCall::SteppedCall;

 private:
  void Run(const v3electionpb::LeaderRequest& request) override {
    steps_.Ask<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", FirstUnder(request.name() + "/"),
                                            [this](const Result<etcdserverpb::RangeResponse>& first) {
                                              if (!first.ok()) return reply_.Fail(first.status());
                                              if (first->kvs().empty()) return reply_.Fail(NoLeaderElected());
                                              v3electionpb::LeaderResponse answer;
                                              *answer.mutable_header() = first->header();
                                              *answer.mutable_kv() = first->kvs(0);
                                              reply_.Send(answer);
                                            });
  }
};

}  // namespace

Acquisition* RecipesService::Acquire(std::shared_ptr<const Caller> caller, Acquisition::Want want,
                                     Acquisition::Done done) {
  const auto self = std::make_shared<Acquisition*>(nullptr);
  auto acquisition = std::make_unique<Acquisition>(executor_, open_, std::move(caller), std::move(want),
                                                   std::move(done), [this, self] { acquisitions_.erase(*self); });
  Acquisition* begun = *self = acquisition.get();
  acquisitions_.emplace(begun, std::move(acquisition));
  begun->Start();
  return begun;
}

std::unique_ptr<net::CallHandler> RecipesService::OpenLock(net::ServerCall& call) {
  return std::make_unique<LockCall>(*this, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenUnlock(net::ServerCall& call) {
  return std::make_unique<UnlockCall>(*this, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenCampaign(net::ServerCall& call) {
  return std::make_unique<CampaignCall>(*this, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenProclaim(net::ServerCall& call) {
  return std::make_unique<ProclaimCall>(*this, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenLeader(net::ServerCall& call) {
  return std::make_unique<LeaderCall>(*this, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenObserve(net::ServerCall& call) {
  return std::make_unique<ObserveCall>(executor_, open_, call);
}
std::unique_ptr<net::CallHandler> RecipesService::OpenResign(net::ServerCall& call) {
  return std::make_unique<ResignCall>(*this, call);
}

}  // namespace quorate::frontend::etcd
