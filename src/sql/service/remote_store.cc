#include "sql/service/remote_store.h"

#include <optional>
#include <string>
#include <utility>

#include "base/reason.h"
#include "base/time_units.h"
#include "client/cluster_call.h"
#include "client/paths.h"
#include "frontend/etcd/common/call_auth.h"

namespace quorate::server {
namespace {

// The timeout is etcd's default for a request.
constexpr client::CallPolicy kForwardingPolicy{.rounds_max = 3, .attempt_timeout_ns = 7 * kSecond};

net::CallMetadata ForwardedMetadata(const net::ServerCall& call) {
  net::CallMetadata metadata;
  for (const char* name : {"token", "authorization"}) {
    if (std::optional<std::string> value = call.metadata(name)) metadata.emplace_back(name, *std::move(value));
  }
  if (call.peer() != RemoteStore::kOwnPeer) metadata.emplace_back(frontend::etcd::kForwardedMetadata, "true");
  return metadata;
}

class ForwardedCall final : public net::CallHandler, private client::ClusterCall {
 public:
  ForwardedCall(client::ClusterConnection& connection, std::string_view path, net::ServerCall& call)
      : ClusterCall(connection, path, kForwardingPolicy, ForwardedMetadata(call)), call_(call) {}

  void OnMessage(std::string_view message) override {
    if (request_) return;
    request_ = message;
    Start();
  }
  void OnHalfClose() override {
    if (!request_) call_.Finish(Status::Internal("a call without a request"));
  }
  void OnDone() override { Cancel(); }

 private:
  std::string MakeRequest() override { return request_.value_or(""); }
  void OnResult(const net::CallEnd& end, std::optional<std::string> response) override {
    if (end.status.ok()) call_.Send(std::move(response).value_or(""));
    const bool is_unreachable = end.status.reason() == Reason::kConnectFailed;
    call_.Finish(is_unreachable ? Status::Unavailable("the store does not answer: " + end.status.message())
                                : end.status);
  }

  net::ServerCall& call_;
  std::optional<std::string> request_;
};

}  // namespace

RemoteStore::RemoteStore(net::Reactor& reactor, std::vector<client::Endpoint> members)
    : connection_(reactor, std::move(members), {.connect_timeout_ns = 5 * kSecond}) {
  connection_.set_probe(client::ClusterConnection::Probe{client::path::kMemberList});
}

std::unique_ptr<net::CallHandler> RemoteStore::Open(std::string_view path, net::ServerCall& call) {
  return std::make_unique<ForwardedCall>(connection_, path, call);
}

}  // namespace quorate::server
