// SnapshotRelay forwards a snapshot between an agent's client and a server, in either direction. It holds only a few
// pieces at a time, because each side waits for the other. If one connection breaks, the other one is broken too, so
// that a partial snapshot never looks complete. It runs on the agent's thread.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "env/scoped_timer.h"
#include "net/http/grpc_server.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

class SnapshotRelay final : public net::HttpHandler {
 public:
  SnapshotRelay(env::Executor& executor, ServerPool& servers, ServerRequest request, net::HttpExchange& client,
                net::HttpResponse (*to_response)(Result<net::HttpReply>))
      : servers_(servers), stall_timer_(executor) {
    const auto give_up = [=, this, &client] {
      servers_.Cancel(id_);
      client.Respond(to_response(Status::Unavailable("nothing was restored, because the server has stalled")));
    };
    const auto read_piece = [=, this, &client](const net::BodyCallback& send) {
      stall_timer_.Cancel();
      client.ReadBody([=, this](std::string piece) {
        if (!piece.empty()) stall_timer_.Set(kStallNs, give_up);
        send(std::move(piece));
      });
    };
    if (request.http.goes_on) request.streams.source = read_piece;
    request.streams.sink = [=, this, &client](const net::HttpReply& head, std::string piece,
                                              std::function<void()> resume) {
      if (!std::exchange(begun_, true)) client.Begin(to_response(head));
      servers_.StopRetrying(id_);
      client.Write(std::move(piece));
      resume_ = std::move(resume);
      if (client.queued_bytes() <= net::kCallQueueCapBytes) OnWritable();
    };
    id_ = servers.Send(std::move(request), [=, this, &client](Result<net::HttpReply> reply) {
      stall_timer_.Cancel();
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
  void OnDone() override {
    stall_timer_.Cancel();
    servers_.Cancel(id_);
  }

 private:
  static constexpr std::uint64_t kStallNs = 30 * kSecond;  // The request's own timeout must allow for the final step.

  ServerPool& servers_;
  env::ScopedTimer stall_timer_;
  ServerPool::Id id_ = 0;
  std::function<void()> resume_;  // Set while the server waits for the client.
  bool begun_ = false;
};

}  // namespace quorate::cli::consul
