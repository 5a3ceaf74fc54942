// EtcdClient: etcd's API as blocking typed calls, against a list of members.
//
// It is the commands' blocking layer over ClusterConnection and ClusterCall, which do the failover. It runs its own
// event loop inside the calls, so nothing happens between them. Thread rule: one thread. Invariants:
//  1. A request whose outcome is unknown is sent again only if it is a read.
//  2. A call ends within ClientOptions::timeout_ns and one timer tick, connecting and failing over included. Only
//     ClientOptions::limit_wait_ns extends that.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "client/endpoint.h"
#include "client/paths.h"
#include "env/posix/tls_context.h"
#include "etcd/rpc.pb.h"
#include "quorate/cluster.pb.h"

namespace google::protobuf {
class MessageLite;
}

namespace quorate::client {

struct ClientOptions {
  std::string user = {};  // empty: nobody in particular
  std::string password = {};
  std::uint64_t timeout_ns = 5'000'000'000;          // of one call
  std::uint64_t connect_timeout_ns = 2'000'000'000;  // of one member's connection
  // While no member can be reached, or it has no leader or still starts, a call tries again until its time is over.
  bool patient = false;
  std::vector<std::pair<std::string, std::string>> metadata = {};  // goes with each call: fence_metadata.h
  // A larger request or response fails with RESOURCE_EXHAUSTED. Zero means no limit.
  std::size_t max_request_bytes = 0;
  std::size_t max_response_bytes = 0;
  // For up to this long, a call that is refused with "too many requests" starts again, with a new timeout.
  std::uint64_t limit_wait_ns = 0;
  std::function<bool()> on_limit_wait = nullptr;  // Called before each such attempt. Returns false to give up.
};

// How the error of a write ends that may have happened all the same.
inline constexpr char kEffectUnknown[] = " (it is unknown whether the request took effect)";

class EtcdClient {
 public:
  enum class Effect { kRead, kWrite };  // kRead: the request may be sent again.

  EtcdClient(std::vector<Endpoint> endpoints, ClientOptions options);  // REQUIRES an endpoint
  EtcdClient(const EtcdClient&) = delete;
  EtcdClient& operator=(const EtcdClient&) = delete;
  ~EtcdClient();

  Result<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request) {
    return Call<etcdserverpb::RangeResponse>(path::kRange, request, Effect::kRead);
  }
  Result<etcdserverpb::PutResponse> Put(const etcdserverpb::PutRequest& request) {
    return Call<etcdserverpb::PutResponse>(path::kPut, request, Effect::kWrite);
  }
  Result<etcdserverpb::DeleteRangeResponse> DeleteRange(const etcdserverpb::DeleteRangeRequest& request) {
    return Call<etcdserverpb::DeleteRangeResponse>(path::kDeleteRange, request, Effect::kWrite);
  }
  Result<etcdserverpb::TxnResponse> Txn(const etcdserverpb::TxnRequest& request) {
    return Call<etcdserverpb::TxnResponse>(path::kTxn, request, Effect::kWrite);
  }
  Result<etcdserverpb::CompactionResponse> Compact(const etcdserverpb::CompactionRequest& request) {
    return Call<etcdserverpb::CompactionResponse>(path::kCompact, request, Effect::kWrite);
  }
  Result<etcdserverpb::LeaseGrantResponse> LeaseGrant(const etcdserverpb::LeaseGrantRequest& request) {
    return Call<etcdserverpb::LeaseGrantResponse>(path::kLeaseGrant, request, Effect::kWrite);
  }
  Result<etcdserverpb::LeaseRevokeResponse> LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request) {
    return Call<etcdserverpb::LeaseRevokeResponse>(path::kLeaseRevoke, request, Effect::kWrite);
  }
  Result<etcdserverpb::LeaseKeepAliveResponse> LeaseKeepAliveOnce(std::int64_t lease);
  Result<etcdserverpb::LeaseTimeToLiveResponse> LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveRequest& request) {
    return Call<etcdserverpb::LeaseTimeToLiveResponse>(path::kLeaseTimeToLive, request, Effect::kRead);
  }
  Result<etcdserverpb::LeaseLeasesResponse> LeaseLeases() {
    return Call<etcdserverpb::LeaseLeasesResponse>(path::kLeaseLeases, etcdserverpb::LeaseLeasesRequest(),
                                                   Effect::kRead);
  }
  Result<etcdserverpb::MemberListResponse> MemberList(const etcdserverpb::MemberListRequest& request) {
    return Call<etcdserverpb::MemberListResponse>(path::kMemberList, request, Effect::kRead);
  }
  Result<etcdserverpb::StatusResponse> MemberStatus() {  // of the member that is connected: use one endpoint
    return Call<etcdserverpb::StatusResponse>(path::kStatus, etcdserverpb::StatusRequest(), Effect::kRead);
  }
  Result<etcdserverpb::HashKVResponse> HashKv(const etcdserverpb::HashKVRequest& request) {
    return Call<etcdserverpb::HashKVResponse>(path::kHashKv, request, Effect::kRead);
  }
  Result<etcdserverpb::AlarmResponse> Alarm(const etcdserverpb::AlarmRequest& request);
  Result<etcdserverpb::MemberAddResponse> MemberAdd(const etcdserverpb::MemberAddRequest& request) {
    return Call<etcdserverpb::MemberAddResponse>(path::kMemberAdd, request, Effect::kWrite);
  }
  Result<etcdserverpb::MemberRemoveResponse> MemberRemove(const etcdserverpb::MemberRemoveRequest& request) {
    return Call<etcdserverpb::MemberRemoveResponse>(path::kMemberRemove, request, Effect::kWrite);
  }
  Result<etcdserverpb::MemberUpdateResponse> MemberUpdate(const etcdserverpb::MemberUpdateRequest& request) {
    return Call<etcdserverpb::MemberUpdateResponse>(path::kMemberUpdate, request, Effect::kWrite);
  }
  Result<etcdserverpb::MemberPromoteResponse> MemberPromote(const etcdserverpb::MemberPromoteRequest& request) {
    return Call<etcdserverpb::MemberPromoteResponse>(path::kMemberPromote, request, Effect::kWrite);
  }
  // Quorate's own: etcd answers that it does not know it.
  Result<etcdserverpb::MemberAddResponse> MemberReplace(const quoratepb::MemberReplaceRequest& request) {
    return Call<etcdserverpb::MemberAddResponse>(path::kMemberReplace, request, Effect::kWrite);
  }
  Result<etcdserverpb::MoveLeaderResponse> MoveLeader(const etcdserverpb::MoveLeaderRequest& request) {
    return Call<etcdserverpb::MoveLeaderResponse>(path::kMoveLeader, request, Effect::kWrite);
  }
  Result<etcdserverpb::DefragmentResponse> Defragment() {  // the member that is connected: use one endpoint
    return Call<etcdserverpb::DefragmentResponse>(path::kDefragment, etcdserverpb::DefragmentRequest(), Effect::kRead);
  }

  // Watches until `on_response` returns false (then Ok) or the server cancels the watch (its reason). A lost member is
  // replaced by another, from the revision after the last whole one seen: no event is missed, and only those of a reply
  // in fragments that broke off are seen twice. Fails when no member can be reached for ClientOptions::timeout_ns.
  // `stop` is asked ten times a second; true ends the watch with Ok.
  Status Watch(const etcdserverpb::WatchCreateRequest& create,
               const std::function<bool(const etcdserverpb::WatchResponse&)>& on_response,
               const std::function<bool()>& stop = {});
  // Has the server say how far the running Watch is: an answer without events. For a Watch with a `stop`; any thread.
  void RequestProgress() { progress_wanted_ = true; }

  // The connected member's state, piece by piece, until `on_piece` returns a failure (then that) or the end. From the
  // beginning or not at all: another member is tried only before the first piece. ClientOptions::timeout_ns is how long
  // a piece may take. `etcds`: as a file of etcd's, not as one of Quorate's.
  Status Snapshot(const std::function<Status(const etcdserverpb::SnapshotResponse&)>& on_piece, bool etcds = false);

  // A method of etcdserverpb.Auth: "UserAdd". `reads`: it may be sent again.
  Status Auth(std::string_view method, const google::protobuf::MessageLite& request,
              google::protobuf::MessageLite* response, bool reads);

  // Any method of paths.h.
  Status Invoke(std::string_view path, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite* response, Effect effect);
  template <class Response>
  Result<Response> Call(std::string_view path, const google::protobuf::MessageLite& request, Effect effect) {
    Response response;
    RETURN_IF_ERROR(Invoke(path, request, &response, effect));
    return response;
  }

  // Sends all requests before it waits, so that they share one round trip, and returns their results in order. The
  // server may execute them in any order. To bound the memory, pass at most kPipelineDepth requests.
  static constexpr std::size_t kPipelineDepth = 128;
  template <class Response, class Request>
  std::vector<Result<Response>> CallAll(std::string_view path, const std::vector<Request>& requests, Effect effect) {
    std::vector<Response> responses(requests.size());
    std::vector<Exchange> exchanges;
    exchanges.reserve(requests.size());
    for (std::size_t i = 0; i < requests.size(); ++i) exchanges.push_back({&requests[i], &responses[i]});
    InvokeAll(path, exchanges, effect);

    std::vector<Result<Response>> results;
    results.reserve(requests.size());
    for (std::size_t i = 0; i < requests.size(); ++i)
      results.push_back(exchanges[i].status.ok() ? Result<Response>(std::move(responses[i])) : exchanges[i].status);
    return results;
  }

  void FailOver();                                // Sends the next call to the next member.
  void set_timeout_ns(std::uint64_t timeout_ns);  // Replaces ClientOptions::timeout_ns.

  // The member that answered or was tried last.
  const Endpoint& current() const;
  // Whether the last Invoke failed with an error that ends in kEffectUnknown.
  bool effect_unknown() const { return effect_unknown_; }

 private:
  class Impl;
  struct Exchange {
    const google::protobuf::MessageLite* request;
    google::protobuf::MessageLite* response;
    Status status = {};
  };

  void InvokeAll(std::string_view path, std::span<Exchange> exchanges, Effect effect);

  std::unique_ptr<Impl> impl_;
  std::atomic<bool> progress_wanted_ = false;
  bool effect_unknown_ = false;
};

}  // namespace quorate::client
