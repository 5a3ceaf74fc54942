#include "load/call_pump.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <utility>

namespace quorate::cli {
namespace {

constexpr std::uint64_t kConnectTimeoutNs = 5'000'000'000;

}  // namespace

class CallPump::Slot final : public net::ClientCallHandler {
 public:
  Slot(CallPump& pump, Connection& connection) : pump_(pump), connection_(connection) {}
  bool busy() const { return busy_; }
  bool Begin();  // false: nothing to ask, or nobody

 private:
  void OnMessage(std::string_view message) override { message_ = message; }
  void OnDone(const net::CallEnd& end) override;

  CallPump& pump_;
  Connection& connection_;
  bool busy_ = false;
  std::uint64_t tag_ = 0;
  std::uint64_t sent_ns_ = 0;
  std::string message_;
};

struct CallPump::Connection {
  Connection(CallPump& pump, const std::vector<client::Endpoint>& endpoints, std::size_t number)
      : link(pump.reactor_, endpoints, number, kConnectTimeoutNs, [this, &pump] { pump.Start(*this); }) {
    for (int i = 0; i < pump.options_.inflight; ++i) slots.push_back(std::make_unique<Slot>(pump, *this));
  }
  std::vector<std::unique_ptr<Slot>> slots;  // outlive the link's calls
  ServerLink link;
};

bool CallPump::Slot::Begin() {
  if (!pump_.alive_ || !connection_.link.usable()) return false;
  Job job;
  if (!pump_.next_(&job)) return false;
  tag_ = job.tag;
  message_.clear();
  sent_ns_ = net::Reactor::NowNs();
  busy_ = connection_.link.Unary(job.path, std::move(job.request), this, pump_.options_.timeout_ns) != nullptr;
  if (!busy_) pump_.answered_({tag_, sent_ns_, Status::Unavailable("the connection was lost"), {}});
  return busy_;
}

void CallPump::Slot::OnDone(const net::CallEnd& end) {
  busy_ = false;
  if (!pump_.alive_) return;
  pump_.answered_({tag_, sent_ns_, end.status, message_});
  Begin();
}

CallPump::CallPump(net::Reactor& reactor, const std::vector<client::Endpoint>& endpoints, const Options& options,
                   Next next, Answered answered)
    : options_(options), next_(std::move(next)), answered_(std::move(answered)), reactor_(reactor) {
  for (int i = 0; i < options.conns; ++i) {
    connections_.push_back(std::make_unique<Connection>(*this, endpoints, static_cast<std::size_t>(i)));
  }
}

CallPump::~CallPump() {
  alive_.reset();
  connections_.clear();
}

void CallPump::Open() {
  for (const auto& connection : connections_) connection->link.Connect();
}

void CallPump::Start(Connection& connection) {
  for (const auto& slot : connection.slots) {
    if (!slot->busy() && !slot->Begin()) return;
  }
}

void CallPump::Wake() {
  if (std::exchange(woken_, true)) return;
  boost::asio::post(reactor_.context(), [this, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    woken_ = false;
    for (const auto& connection : connections_) Start(*connection);
  });
}

}  // namespace quorate::cli
