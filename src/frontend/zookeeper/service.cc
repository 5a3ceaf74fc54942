#include "frontend/zookeeper/service.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/log.h"
#include "base/time_units.h"
#include "coord/znode/tree.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::uint64_t kServiceTickNs = 100 * kMillisecond;
constexpr std::uint64_t kTicksPerSweep = 20;
constexpr int kWarningsPerSweep = 4;
// Long responses wait while a third of the buffer limit is in use. The rest is for the largest response, requests and
// events.
constexpr std::uint64_t kLongResponseMemoryDivisor = 3;
constexpr std::uint64_t kUnreadOutputTicks = 50;

bool LimitReached(std::uint64_t count, std::uint64_t limit) {
  return limit != 0 && count >= limit;
}

}  // namespace

Service::Service(Options options, Hooks hooks, const Context& context)
    : options_(std::move(options)),
      hooks_(std::move(hooks)),
      context_(context),
      renewer_(context.backend, context.executor, context.clock,
               [this](ConnectionId id, std::uint64_t proposed_ns) {
                 if (const auto connection = FindConnection(id)) connection->OnRenewed(proposed_ns);
               }),
      read_scheduler_(context.executor, options_.buffered_bytes_max / kLongResponseMemoryDivisor,
                      [this](ConnectionId id) {
                        if (const auto connection = FindConnection(id)) connection->ResumeReading();
                      }),
      serves_until_ns_(context.clock.MonotonicNs() + options_.leaderless_grace_ns) {
  context_.feed.SetListener(this);
  Tick();
}

Service::~Service() {
  context_.feed.SetListener(nullptr);
  context_.executor.Cancel(timer_);
  for (const auto& [id, connection] : Connections(connections_)) connection->Drop();
}

std::shared_ptr<Connection> Service::Accept(const std::string& peer, std::function<void()> wake) {
  std::string address = requests::HostOf(peer);
  ++traffic_.connections;
  const bool full = LimitReached(connections_.size(), options_.connections_max);
  if (full || LimitReached(connections_per_address_[address], options_.connections_per_address_max)) {
    ++traffic_.connections_refused;
    CountRefusal(Limit::kConnections, peer);
    LogClose(peer, full ? "too many connections (maxCnxns)" : "too many connections from its address (maxClientCnxns)");
    return nullptr;
  }
  ++connections_per_address_[address];
  auto connection = std::make_shared<Connection>(*this, ++last_id_, peer, std::move(address), std::move(wake));
  connections_.emplace(last_id_, connection);
  return connection;
}

std::shared_ptr<Connection> Service::FindConnection(ConnectionId id) const {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : found->second;
}

void Service::RemoveConnection(const Connection& connection) {
  if (--connections_per_address_[connection.address()] == 0) connections_per_address_.erase(connection.address());
  waiting_to_write_.erase(connection.id());
  connections_.erase(connection.id());
}

void Service::CloseAll() {
  for (const auto& [id, connection] : connections_) connection->Close();
}

// ---- Notifications from the state machine

std::size_t Service::OnEvent(const coord::ZnodeEvent& event) {
  using Type = coord::ZnodeEvent::Type;
  std::vector<ConnectionId> watchers;
  if (event.type != Type::kChildrenChanged || QUORATE_BUG(zk_recursive_watch_told_of_children))
    watches_.data.Fire(event.path, &watchers);
  if (event.type == Type::kChildrenChanged || event.type == Type::kDeleted)
    watches_.children.Fire(event.path, &watchers);
  std::sort(watchers.begin(), watchers.end());
  watchers.erase(std::unique(watchers.begin(), watchers.end()), watchers.end());
  OutputSlice shared;
  for (const ConnectionId id : watchers) {
    if (const auto connection = FindConnection(id)) connection->OnEvent(event, watchers.size() > 1 ? &shared : nullptr);
    EnforceMemoryLimits();
  }
  return watchers.size();
}

void Service::OnExecuted(SessionId session, std::uint64_t sequence, const coord::CommandOutcome& outcome) {
  const auto found = by_session_.find(session.value);
  if (found == by_session_.end()) return;
  found->second->OnApplied(sequence, outcome);
  EnforceMemoryLimits();
}

void Service::OnDetached(SessionId session) {
  if (const auto found = by_session_.find(session.value); found != by_session_.end()) found->second->Close();
  ForgetSessionIfEnded(session);
}

// A snapshot produces no events, so all connections are closed. Clients restore their watches when they reconnect,
// which reports the changes that they missed.
void Service::OnSnapshotInstalled() {
  if (!QUORATE_BUG(zk_events_lost_in_snapshot)) CloseAll();
  for (const auto& [session, address] : std::map(session_addresses_)) ForgetSessionIfEnded(session);
}

// ---- Periodic tasks and the serving mode

void Service::Tick() {
  UpdateMode();
  MaintainWaitingReads();
  if (context_.requests != nullptr)
    context_.requests->watches = static_cast<std::int64_t>(watches_.data.size() + watches_.children.size());
  if (ticks_++ % kTicksPerSweep == 0) {
    warnings_left_ = kWarningsPerSweep;
    const std::uint64_t now_ns = context_.clock.MonotonicNs();
    for (auto it = connections_.begin(); it != connections_.end();) {
      Connection& connection = *it++->second;
      connection.UpdateOpenCounts();
      if (connection.IsTimedOut(now_ns)) connection.Drop();
    }
  }
  timer_ = context_.executor.After(kServiceTickNs, [this] { Tick(); });
}

void Service::WakeAfterLongCommand(ConnectionId id) {
  const bool is_first = waiting_for_command_.empty();
  waiting_for_command_.insert(id);
  if (!is_first) return;

  context_.feed.AfterLongCommand(lifetime_.Guard([this] {
    for (const ConnectionId waiting : std::exchange(waiting_for_command_, {})) {
      const auto connection = FindConnection(waiting);
      if (connection == nullptr) continue;
      connection->ProcessPendingInput();
      connection->Wake();
    }
  }));
}

void Service::MaintainWaitingReads() {
  for (const ConnectionId id : waiting_for_command_) {
    const auto connection = FindConnection(id);
    if (connection != nullptr && connection->session()) connection->KeepAlive();
  }
  for (const ConnectionId id : read_scheduler_.waiting()) {
    if (const auto connection = FindConnection(id)) connection->KeepAlive();
  }
  // A client that has stopped reading must not hold the memory that other clients wait for.
  for (auto it = connections_.begin(); it != connections_.end() && read_scheduler_.waits_for_memory();) {
    Connection& connection = *it++->second;
    if (connection.output().empty() || ticks_ < connection.output_progress_tick() + kUnreadOutputTicks) continue;
    connection.CloseForLimit(Limit::kUnreadResponses,
                             "it does not read its responses, and other clients are waiting for the memory");
    connection.Drop();
  }
}

void Service::UpdateMode() {
  const std::uint64_t now_ns = context_.clock.MonotonicNs();
  const coord::ClusterView view = context_.backend.cluster();
  if (view.leader) serves_until_ns_ = now_ns + options_.leaderless_grace_ns;
  // A session that is not read-only begins with a write, so it never reads a state from before that write.
  const coord::ServingRules& rules = coord::RulesOf(view.serving_state);
  Mode mode = options_.read_only_mode && rules.stale_reads ? Mode::kReadOnly : Mode::kDown;
  if (now_ns <= serves_until_ns_ && rules.keeps_clients) mode = Mode::kServing;
  if (context_.feed.tree().importing()) mode = Mode::kDown;
  if (std::exchange(mode_, mode) == mode) return;
  for (const auto& [id, connection] : connections_) {
    if (connection->session()) connection->Close();
  }
}

// ---- Limits

bool Service::AdmitSession(SessionId session, const std::string& address) {
  if (LimitReached(std::max(context_.feed.tree().sessions().size(), session_addresses_.size()),
                   options_.sessions_max) ||
      LimitReached(sessions_per_address_[address], options_.sessions_per_address_max)) {
    return false;
  }
  if (session_addresses_.emplace(session, address).second) ++sessions_per_address_[address];
  return true;
}

void Service::ForgetSessionIfEnded(SessionId session) {
  const auto entry = session_addresses_.find(session);
  if (entry == session_addresses_.end() || context_.feed.tree().sessions().contains(session)) return;
  if (--sessions_per_address_[entry->second] == 0) sessions_per_address_.erase(entry->second);
  session_addresses_.erase(entry);
}

void Service::ReleaseWriteBytes(std::uint64_t bytes) {
  inflight_write_bytes_ -= bytes;
  if (waiting_to_write_.empty() || inflight_write_bytes_ > options_.inflight_write_bytes_max / 2) return;
  for (const ConnectionId id : std::exchange(waiting_to_write_, {})) connections_.at(id)->Wake();
}

template <class Measure>
void Service::DropLargest(Limit limit, Measure measure, const char* reason) {
  Connection& largest = *std::ranges::max_element(connections_, {}, [&](const auto& candidate) {
                           return measure(*candidate.second);
                         })->second;
  largest.CloseForLimit(limit, reason);
  largest.Drop();
}

void Service::EnforceMemoryLimits() {
  while (!connections_.empty() && buffered_bytes_ + shared_notifications_.bytes() > options_.buffered_bytes_max) {
    DropLargest(
        Limit::kUnreadResponses, [](const Connection& candidate) { return candidate.buffered_bytes(); },
        "client buffers exceed the memory limit, and this connection uses the most");
  }
  while (watches_.data.bytes() + watches_.children.bytes() > options_.watch_bytes_max) {
    DropLargest(
        Limit::kObjects,
        [this](const Connection& candidate) {
          return watches_.data.WatchesOf(candidate.id()).bytes + watches_.children.WatchesOf(candidate.id()).bytes;
        },
        "watches exceed the memory limit, and this connection's watches use the most");
  }
}

void Service::LogClose(const std::string& peer, std::string_view reason) {
  if (warnings_left_ == 0) return;
  --warnings_left_;
  LogWarn("ZooKeeper connection from " + peer + " closed: " + std::string(reason));
}

Accounts Service::accounts() const {
  return {{"addresses with connections", connections_per_address_.size()},
          {"attached sessions", by_session_.size()},
          {"bytes of watches", watches_.data.bytes() + watches_.children.bytes()},
          {"buffered bytes", buffered_bytes_ + shared_notifications_.bytes()},
          {"bytes of writes in flight", inflight_write_bytes_},
          {"who wait to write", waiting_to_write_.size()},
          {"long reads that wait", read_scheduler_.waiting().size()}};
}

}  // namespace quorate::frontend::zookeeper
