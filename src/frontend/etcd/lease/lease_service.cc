#include "frontend/etcd/lease/lease_service.h"

#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/time_units.h"
#include "coord/errors.h"
#include "env/run_in_slices.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"

namespace quorate::frontend::etcd {
namespace {

constexpr auto kIdMask = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());

void TrackLease(requests::Request* request, std::int64_t id, std::int64_t ttl_seconds) {
  if (request != nullptr)
    request->HoldLease(static_cast<std::uint64_t>(id), static_cast<std::uint64_t>(ttl_seconds) * kSecond);
}

// One stream renews any number of leases; each message is one renewal, proposed at once, so the log batches them.
class KeepAliveStream final : public net::CallHandler, public LeaderDependent {
 public:
  KeepAliveStream(const Wiring& wiring, LeaderMonitor& leader_monitor, net::ServerCall& call,
                  std::shared_ptr<CallAuth> who)
      : wiring_(wiring),
        leader_monitor_(leader_monitor),
        who_(std::move(who)),
        call_(std::make_shared<net::ServerCall*>(&call)) {
    leader_monitor_.Add(this, LeaderMonitor::Requires(call));
  }
  ~KeepAliveStream() override { Close(); }

  void OnMessage(std::string_view message) override {
    if (!open()) return;
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      return End(MalformedRequest(request.GetTypeName()));
    }
    if (in_flight_ >= wiring_.options.keep_alives_per_stream) return End(TooManyRequests());
    Renew(request.id());
  }
  void OnHalfClose() override {
    half_closed_ = true;
    EndWhenAnswered();
  }
  void OnDone() override { Close(); }
  void OnNoLeader(const Status& status) override { End(status); }

 private:
  bool open() const { return *call_ != nullptr; }
  void Close() {
    *call_ = nullptr;
    leader_monitor_.Remove(this);
  }
  void End(const Status& status) {
    net::ServerCall* call = *call_;
    Close();
    if (call != nullptr) FinishCall(*call, status);
  }
  void EndWhenAnswered() {
    if (half_closed_ && in_flight_ == 0 && open()) End(Status::Ok());
  }

  void Renew(std::int64_t id) {
    // The header is made before the renewal: a lease revoked at revision 3 must not be seen alive at revision 4.
    etcdserverpb::LeaseKeepAliveResponse response;
    FillHeader(wiring_.backend, wiring_.backend.cluster().revision, response.mutable_header());
    response.set_id(id);
    ++in_flight_;
    // `call` outlives the stream, which may be gone by the time of the answer.
    coord::RequestContext context;
    context.who = who_->GetCredential();
    wiring_.backend.Propose(
        context, coord::Command{.envelope = {}, .body = coord::LeaseRenewRequest{.id = id}},
        [this, call = call_, response = std::move(response)](const Result<coord::CommandOutcome>& outcome) mutable {
          if (*call == nullptr) return;
          --in_flight_;
          Answer(outcome, std::move(response));
        });
  }

  void Answer(const Result<coord::CommandOutcome>& outcome, etcdserverpb::LeaseKeepAliveResponse response) {
    if (!outcome.ok()) return End(outcome.status());
    const bool missing = outcome->status.code() == StatusCode::kNotFound;
    if (!missing && !outcome->status.ok()) return End(outcome->status);
    if (!missing) response.set_ttl(std::get<coord::LeaseRenewResponse>(outcome->body).ttl);
    TrackLease((*call_)->request(), response.id(), response.ttl());
    (*call_)->Send(response.SerializeAsString());
    EndWhenAnswered();
  }

  const Wiring& wiring_;
  LeaderMonitor& leader_monitor_;
  const std::shared_ptr<CallAuth> who_;
  std::shared_ptr<net::ServerCall*> call_;  // the pointer is null once the call is over
  std::size_t in_flight_ = 0;
  bool half_closed_ = false;
};

// Sends `answer` with a list that may have a million items, which is encoded in slices. `add` puts one item into an
// empty response. Concatenated messages are parsed as one.
template <class Response, class Item>
void SendWithList(env::Executor& executor, const Reply& reply, const Response& answer, std::vector<Item> items,
                  void (*add)(Response&, Item)) {
  const auto encoded = std::make_shared<std::string>(answer.SerializeAsString());
  auto encode = [encoded, items = std::move(items), add]() mutable {
    Response one_item;
    for (Item& item : items) {
      SlicedTask::CountWork(kCopyWork);
      one_item.Clear();
      add(one_item, std::move(item));
      one_item.AppendToString(encoded.get());
    }
  };
  env::RunInSlices(executor, std::move(encode), [reply, encoded] {
    if (reply.live()) reply.SendEncoded(std::move(*encoded));
  });
}

void AddKeyOfLease(etcdserverpb::LeaseTimeToLiveResponse& response, std::string key) {
  response.add_keys(std::move(key));
}

void AddLeaseId(etcdserverpb::LeaseLeasesResponse& response, std::int64_t id) {
  response.add_leases()->set_id(id);
}

}  // namespace

void LeaseService::Grant(std::string_view message, const Reply& reply) {
  etcdserverpb::LeaseGrantRequest wire;
  if (ParseRequest(message, &wire, reply)) GrantAs(wire.id(), wire.ttl(), reply);
}

// An id that the client leaves open is drawn, and drawn anew if there is such a lease.
void LeaseService::GrantAs(std::int64_t wanted, std::int64_t ttl, const Reply& reply) {
  std::int64_t id = wanted;
  while (id == 0) id = static_cast<std::int64_t>(wiring_.random.Next() & kIdMask);
  const auto answer = [this, reply, wanted, ttl](const Result<coord::CommandOutcome>& outcome) {
    if (!reply.live()) return;
    if (!outcome.ok()) return reply.Fail(outcome.status());
    if (wanted == 0 && outcome->status.reason() == Reason::kLeaseExists) {
      return GrantAs(wanted, ttl, reply);
    }
    if (!outcome->status.ok()) return reply.Fail(outcome->status);
    const auto& granted = std::get<coord::LeaseGrantResponse>(outcome->body);
    etcdserverpb::LeaseGrantResponse wire;
    FillHeader(wiring_.backend, outcome->revision, wire.mutable_header());
    wire.set_id(granted.id);
    wire.set_ttl(granted.ttl);
    TrackLease(reply.request(), granted.id, granted.ttl);
    reply.Send(wire);
  };
  wiring_.backend.Propose(reply.context(), coord::Command{{}, coord::LeaseGrantRequest{.id = id, .ttl = ttl}}, answer);
}

void LeaseService::Revoke(std::string_view message, const Reply& reply) {
  etcdserverpb::LeaseRevokeRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ProposeThen(wiring_.backend, coord::LeaseRevokeRequest{.id = wire.id()}, reply,
              [this, reply, id = wire.id()](const coord::CommandOutcome& outcome) {
                TrackLease(reply.request(), id, 0);
                etcdserverpb::LeaseRevokeResponse answer;
                FillHeader(wiring_.backend, outcome.revision, answer.mutable_header());
                reply.Send(answer);
              });
}

void LeaseService::TimeToLive(std::string_view message, const Reply& reply) {
  etcdserverpb::LeaseTimeToLiveRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  const coord::LeaseQuery query{wire.id(), wire.keys()};
  WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply, [this, reply, query] {
    ReadThen<std::optional<coord::LeaseInfo>>(
        wiring_.backend, query, reply,
        [this, reply, id = query.id](std::optional<coord::LeaseInfo> lease, Revision revision) {
          etcdserverpb::LeaseTimeToLiveResponse answer;
          FillHeader(wiring_.backend, revision, answer.mutable_header());
          answer.set_id(id);
          if (lease.has_value()) {
            answer.set_ttl(lease->remaining_ttl);
            answer.set_grantedttl(lease->granted_ttl);
            SendWithList(wiring_.executor, reply, answer, std::move(lease->keys), AddKeyOfLease);
          } else {
            answer.set_ttl(-1);
            reply.Send(answer);
          }
        });
  });
}

void LeaseService::Leases(std::string_view message, const Reply& reply) {
  etcdserverpb::LeaseLeasesRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  WhenReadable(wiring_.backend, false, net::AnswerSize::kSmall, reply, [this, reply] {
    ReadThen<coord::LeaseIds>(wiring_.backend, coord::LeasesQuery(), reply,
                              [this, reply](coord::LeaseIds ids, Revision revision) {
                                etcdserverpb::LeaseLeasesResponse answer;
                                FillHeader(wiring_.backend, revision, answer.mutable_header());
                                SendWithList(wiring_.executor, reply, answer, std::move(ids), AddLeaseId);
                              });
  });
}

std::unique_ptr<net::CallHandler> LeaseService::OpenKeepAlive(net::ServerCall& call, std::shared_ptr<CallAuth> who) {
  return std::make_unique<KeepAliveStream>(wiring_, leader_monitor_, call, std::move(who));
}

}  // namespace quorate::frontend::etcd
