#include "sim/workloads/zookeeper/frontends.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::sim::zookeeper {

using frontend::zookeeper::Connection;
using frontend::zookeeper::Service;

Socket::Socket(Scheduler& scheduler, ProcessId server, std::uint64_t seed, Listener listener)
    : scheduler_(scheduler), server_(server), random_(seed), listener_(std::move(listener)) {}

void Socket::Open(std::function<Service&()> service) {
  scheduler_.At(NextArrivalNs(&server_arrival_ns_), server_, [self = shared_from_this(), service = std::move(service)] {
    self->connection_ = service().Accept("192.0.2.1:4711", [self] { self->Wake(); });
  });
}

void Socket::Send(std::string_view frame) {
  std::string bytes;
  frontend::zookeeper::JuteWriter(&bytes).Buffer(frame);
  const std::size_t cut = random_.Chance(100) ? random_.Below(bytes.size()) : 0;
  for (const std::string& chunk : {bytes.substr(0, cut), bytes.substr(cut)}) {
    if (!chunk.empty()) ToServer([chunk](Connection& connection) { connection.Receive(chunk); });
  }
}

void Socket::Close() {
  closed_ = true;
  if (random_.Chance(600)) ToServer(&Connection::Drop);
}

// If the member has crashed, the client does not always see the connection close.
void Socket::Wake() {
  if (std::exchange(woken_, true)) return;
  if (scheduler_.alive(server_)) {
    scheduler_.After(0, server_, [self = shared_from_this()] { self->Pump(); });
  } else if (random_.Chance(700)) {
    ToClient({}, true);
  }
}

void Socket::Pump() {
  woken_ = false;
  const std::shared_ptr<Connection> connection = connection_.lock();
  if (connection == nullptr) return ToClient({}, true);
  connection->ProcessPendingInput();
  ToClient(std::string(connection->output()), connection->closed());
  connection->OnSent(connection->output().size());
  if (connection->closed()) connection->Drop();
}

void Socket::ToServer(std::function<void(Connection&)> deliver) {
  if (!scheduler_.alive(server_)) return;
  scheduler_.At(NextArrivalNs(&server_arrival_ns_), server_, [self = shared_from_this(), deliver = std::move(deliver)] {
    if (const std::shared_ptr<Connection> connection = self->connection_.lock()) deliver(*connection);
  });
}

void Socket::ToClient(std::string frames, bool last) {
  if (frames.empty() && !last) return;
  scheduler_.At(NextArrivalNs(&client_arrival_ns_), kSimulator,
                [self = shared_from_this(), frames = std::move(frames), last] {
                  for (frontend::zookeeper::JuteReader in(frames); !in.rest().empty() && !self->closed_;) {
                    const std::string_view frame = in.String();
                    CHECK(in.ok()) << "a connection's output ends inside a frame";
                    self->listener_.on_frame(frame);
                  }
                  if (last && !self->closed_) self->listener_.on_closed();
                });
}

std::uint64_t Socket::NextArrivalNs(std::uint64_t* last_ns) {
  const std::uint64_t delay_ns = random_.Below(random_.Chance(10) ? 400 * kMillisecond : 2 * kMillisecond);
  return *last_ns = std::max(*last_ns + 1, scheduler_.now() + delay_ns);
}

std::shared_ptr<Socket> Frontends::Connect(Member& member, Socket::Listener listener) {
  auto socket = std::make_shared<Socket>(cluster_.scheduler(), member.process(), random_.Next(), std::move(listener));
  socket->Open([this, &member]() -> Service& { return ServiceOf(member); });
  return socket;
}

Service& Frontends::ServiceOf(Member& member) {
  if (const std::shared_ptr<Service> existing = services_[member.id()].lock()) return *existing;
  frontend::zookeeper::Options options;
  options.server_id = member.id().value;
  options.session_timeout_min_ms = 1'000;
  options.ttl_nodes = true;
  // A small limit forces writes to wait.
  if (random_.Chance(300)) options.inflight_write_bytes_max = random_.Between(1 << 10, 8 << 10);
  const Service::Context context{member.backend(), member.machine().znodes(), member.executor(), member.clock(),
                                 random_};
  const auto service = std::make_shared<Service>(std::move(options), frontend::zookeeper::Hooks(), context);
  services_[member.id()] = service;
  member.Keep(service);
  return *service;
}

Accounts Frontends::AccountsOf(ReplicaId member) const {
  const std::shared_ptr<Service> service = services_.contains(member) ? services_.at(member).lock() : nullptr;
  return service == nullptr ? Accounts() : service->accounts();
}

}  // namespace quorate::sim::zookeeper
