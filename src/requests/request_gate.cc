#include "requests/request_gate.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::requests {
namespace {

constexpr std::uint64_t kUsagePeriodNs = 2 * kSecond;
constexpr std::uint64_t kQueuePollIntervalNs = 2 * kMillisecond;

}  // namespace

RequestGate::RequestGate(NodeContext& node, env::Executor& executor)
    : node_(node), executor_(executor), period_start_ns_(now_ns()), previous_start_ns_(period_start_ns_) {
  inbox_.notify = [this] { Post([this] { StartAdmittedRequests(); }); };
  node_.gates.push_back(this);
  Post([this] { StartPeriod(); });
}

RequestGate::~RequestGate() {
  while (!clients_.empty()) clients_.begin()->second->Detach();
  std::erase(node_.gates, this);
}

std::array<Usage*, 3> RequestGate::RowsFor(Client& client, std::string_view space, Protocol protocol,
                                           std::string_view caller, std::string_view key) {
  auto& [caller_hint, address_hint, prefix_hint] = client.hints_;
  return {&usage_.callers.At({space, protocol, caller}, &caller_hint),
          &usage_.addresses.At({space, protocol, client.host}, &address_hint),
          key.empty() ? nullptr : &usage_.prefixes.At({space, protocol, PrefixOf(key)}, &prefix_hint)};
}

void RequestGate::StartPeriod() {
  std::ranges::transform(usage_.all(), previous_usage_.begin(), &UsageTable::TakeRows);
  previous_start_ns_ = std::exchange(period_start_ns_, now_ns());
  period_timer_.Set(kUsagePeriodNs, [this] { StartPeriod(); });
}

void RequestGate::AddUsage(std::string_view space, UsageTables* out) {
  const double per_second = 1e9 / static_cast<double>(std::max(now_ns() - previous_start_ns_, kSecond));
  for (std::size_t i = 0; i < previous_usage_.size(); ++i) {
    for (const UsageTable::Rows* rows : {&std::as_const(previous_usage_[i]), &usage_.all()[i]->rows()}) {
      for (const auto& [key, usage] : *rows) {
        if (space.empty() || std::get<0>(key) == space) out->all()[i]->At(key).Merge(usage, per_second);
      }
    }
  }
  for (const auto& [id, client] : clients_) {
    if (!client->close_ || (!space.empty() && client->space_ != space)) continue;
    Usage held;
    held.connections = 1;
    held.watches = static_cast<double>(client->watches);
    held.leases = static_cast<double>(client->sessions);
    held.example = {client->caller_, client->address, client->user_agent, "", "", client->is_relayed};
    out->callers.At({client->space_, client->protocol_, held.example.caller}).Merge(held);
    out->addresses.At({client->space_, client->protocol_, client->host}).Merge(held);
  }
}

std::size_t RequestGate::Disconnect(std::string_view space, std::string_view caller, std::string_view address) {
  std::size_t closed = 0;
  for (auto at = clients_.begin(); at != clients_.end();) {
    const auto [id, client] = *at;
    const bool matches = (space.empty() || client->space_ == space) && (caller.empty() || client->caller_ == caller) &&
                         (address.empty() || client->host == address || client->address == address);
    if (matches && client->close_ && !client->is_disconnecting_others_) {
      const std::function<void()> close = client->close_;  // Closing may destroy the client.
      close();
      ++closed;
    }
    at = clients_.upper_bound(id);
  }
  return closed;
}

void RequestGate::OnRequestQueued() {
  ++queued_requests_;
  if (!std::exchange(is_polling_, true)) Post([this] { PollQueue(); });
}

void RequestGate::PollQueue() {
  node_.queue.Poll(now_ns());
  is_polling_ = queued_requests_ > 0;
  if (is_polling_) poll_timer_.Set(kQueuePollIntervalNs, [this] { PollQueue(); });
}

void RequestGate::StartAdmittedRequests() {
  while (const Ticket* ticket = node_.queue.Take(inbox_)) ticket->request->OnAdmission();
}

void RequestGate::ResumeWritesSoon(std::uint64_t client_id) {
  Post([this, client_id] {
    // A write may close its connection, so the client is looked up again for each one.
    for (auto found = clients_.find(client_id); found != clients_.end(); found = clients_.find(client_id)) {
      const std::list<Request*>& unproposed = found->second->unproposed_writes_;
      if (unproposed.empty() || !unproposed.front()->on_turn_) return;
      std::exchange(unproposed.front()->on_turn_, nullptr)();
    }
  });
}

}  // namespace quorate::requests
