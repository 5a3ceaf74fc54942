// SnapshotRelay forwards a snapshot between an agent's client and a server, in either direction. It holds only a few
// pieces at a time, because each side waits for the other. If one connection breaks, the other one is broken too, so
// that a partial snapshot never looks complete. It runs on the agent's thread.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "net/http/grpc_server.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

class SnapshotRelay final : public net::HttpHandler {
 public:
  SnapshotRelay(ServerPool& servers, ServerRequest request, net::HttpExchange& client,
                net::HttpResponse (*to_response)(Result<net::HttpReply>))
      : servers_(servers) {
    if (request.http.goes_on)
      request.streams.source = [&client](net::BodyCallback send) { client.ReadBody(std::move(send)); };
    request.streams.sink = [=, this, &client](const net::HttpReply& head, std::string piece,
                                              std::function<void()> resume) {
      if (!std::exchange(begun_, true)) client.Begin(to_response(head));
      servers_.StopRetrying(id_);
      client.Write(std::move(piece));
      resume_ = std::move(resume);
      if (client.queued_bytes() <= net::kCallQueueCapBytes) OnWritable();
    };
    id_ = servers.Send(std::move(request), [=, this, &client](Result<net::HttpReply> reply) {
      if (!begun_) {
        client.Respond(to_response(std::move(reply)));
      } else if (reply.ok()) {
        client.End();
      } else {
        client.Abort();
      }
    });
  }

  void OnWritable() override {
    if (resume_) std::exchange(resume_, nullptr)();
  }
  void OnDone() override { servers_.Cancel(id_); }

 private:
  ServerPool& servers_;
  ServerPool::Id id_ = 0;
  std::function<void()> resume_;  // Set while the server waits for the client.
  bool begun_ = false;
};

}  // namespace quorate::cli::consul
