#include "server/consul/checks/grpc_health.h"

#include <utility>

#include "base/codec.h"
#include "base/time_units.h"

namespace quorate::server::consul {
namespace {

// The request and the response have one field each, so they are encoded by hand.
constexpr std::uint8_t kServiceField = 0x0a;
constexpr std::string_view kStatusIsServing = "\x08\x01";
constexpr net::ChannelOptions kHealthChannel{.connect_timeout_ns = kHour, .max_message_bytes = 4096};

}  // namespace

GrpcHealthCheck::GrpcHealthCheck(net::Reactor& reactor, env::Executor& executor, const std::string& service, Done done)
    : done_(std::move(done)),
      done_timer_(executor),
      channel_(reactor, kHealthChannel,
               [this](net::ChannelState state, const Status& reason) { OnState(state, reason); }) {
  Writer request;
  request.Put8(kServiceField);
  request.PutBytes(service);
  request_ = std::move(request).Take();
}

void GrpcHealthCheck::Start(const env::HostPort& address, std::shared_ptr<env::TlsContext> tls) {
  channel_.Connect(address.host, address.port, std::move(tls));
}

void GrpcHealthCheck::OnState(net::ChannelState state, const Status& reason) {
  if (state == net::ChannelState::kReady) channel_.Unary("/grpc.health.v1.Health/Check", request_, this, 0);
  if (state == net::ChannelState::kClosed) Finish(Status::FailedPrecondition(reason.message()));
}

void GrpcHealthCheck::OnMessage(std::string_view message) {
  Finish(message.starts_with(kStatusIsServing) ? Status::Ok() : Status::Unavailable("it is not SERVING"));
}

void GrpcHealthCheck::OnDone(const net::CallEnd& end) {
  Finish(
      Status::Unavailable("code " + std::to_string(static_cast<int>(end.status.code())) + ": " + end.status.message()));
}

void GrpcHealthCheck::Finish(const Status& status) {
  if (done_) done_timer_.Set(0, [done = std::exchange(done_, nullptr), status] { done(status); });
}

}  // namespace quorate::server::consul
