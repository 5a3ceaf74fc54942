#include "agent/server/server_finder.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "agent/server/agent_security.h"
#include "agent/server/status_codec.h"
#include "base/log.h"
#include "base/time_units.h"
#include "lifecycle/lineage.h"
#include "toolkit/consul/server_pool.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kRoundIntervalNs = kSecond;
constexpr net::HttpClient::Limits kStatusLimits{.timeout_ns = 3 * kSecond, .body_bytes = 64 << 10};
constexpr std::size_t kAddressesMax = 128;
constexpr int kFailuresBeforeForgetting = 60;

}  // namespace

ServerFinder::ServerFinder(Context context, ServerStatus self)
    : context_(std::move(context)), resolver_(context_.executor), timer_(context_.executor), self_(std::move(self)) {
  self_.servers = {self_.lan};
  context_.executor.Post([this] { BeginRound(); });
}

ServerStatus ServerFinder::self() const {
  const std::lock_guard lock(mutex_);
  return self_;
}

void ServerFinder::EditSelf(const std::function<void(ServerStatus&)>& edit) {
  const std::lock_guard lock(mutex_);
  edit(self_);
}

ServerFinder::Round ServerFinder::last_round() const {
  const std::lock_guard lock(mutex_);
  return last_;
}

std::optional<ServerFinder::Round> ServerFinder::WaitForRound(const std::function<bool()>& cancelled) {
  std::unique_lock lock(mutex_);
  rounds_wanted_ = rounds_begun_ + 1;
  context_.executor.Post([this] { BeginRound(); });
  while (!round_ended_.wait_for(lock, std::chrono::milliseconds(100),
                                [this] { return rounds_ended_ >= rounds_wanted_; })) {
    if (cancelled()) return std::nullopt;
  }
  return last_;
}

void ServerFinder::AddAddress(const env::HostPort& address) {
  context_.executor.Post([this, address] {
    if (targets_.contains(address.ToString())) return;
    BeginRound();
    Probe(address);
  });
}

void ServerFinder::BeginRound() {
  if (std::exchange(in_round_, true)) return;
  timer_.Cancel();
  {
    const std::lock_guard lock(mutex_);
    round_ = ++rounds_begun_;
  }
  std::erase_if(targets_, [](const auto& entry) { return entry.second.failures >= kFailuresBeforeForgetting; });
  for (const env::HostPort& seed : context_.seeds) ResolveSeed(seed);
  for (const env::HostPort& address : context_.file.contents().servers) Probe(address);
  for (const auto& [text, target] : targets_) Probe(target.client.server());
  context_.executor.Post([this] { EndRoundIfComplete(); });
}

// A round waits only for the first lookup of a name. The name of a container that does not run may take seconds.
void ServerFinder::ResolveSeed(const env::HostPort& seed) {
  const std::string key = seed.ToString();
  const auto [lookup, is_first] = lookups_.try_emplace(key);
  if (is_first) first_lookups_.insert(key);
  if (lookup->second != nullptr) return;
  lookup->second = resolver_.Resolve(seed.host, [this, seed, key](const auto& found) {
    lookups_[key] = nullptr;
    first_lookups_.erase(key);
    if (!found.ok() && in_round_) current_.failures += "; " + seed.host + ": " + found.status().message();
    for (const net::IpAddress& ip : found.ok() ? *found : std::vector<net::IpAddress>()) {
      const env::HostPort address{ip.ToString(), seed.port};
      seed_addresses_.insert(address.ToString());
      in_round_ ? Probe(address) : AddAddress(address);
    }
    EndRoundIfComplete();
  });
}

void ServerFinder::Probe(const env::HostPort& address) {
  const std::string text = address.ToString();
  if (!targets_.contains(text)) {
    if (targets_.size() >= kAddressesMax) return;
    targets_.emplace(text, Target{net::HttpClient(context_.reactor, context_.executor, address, context_.tls)});
  }
  Target& target = targets_.at(text);
  if (std::exchange(target.round, round_) == round_) return;
  const net::HttpRequest request{"GET",
                                 kServerStatusPath,
                                 "",
                                 {{kAgentProofHeader, context_.proof}, {kSenderAddressHeader, self().lan.ToString()}}};
  target.call = target.client.Send(request, kStatusLimits, [this, text](Result<net::HttpReply> reply) {
    const Result<std::string> body = BodyOf(std::move(reply));
    OnStatus(text, body.ok() ? DecodeServerStatus(*body) : body.status());
  });
}

void ServerFinder::OnStatus(const std::string& address, const Result<ServerStatus>& status) {
  Target& target = targets_.at(address);
  target.failures = status.ok() ? 0 : target.failures + 1;
  if (!status.ok()) {
    current_.failures += "; " + address + ": " + status.status().message();
    target.client.CloseIdle();
  } else if (status->self != self().self) {
    // A server may answer at several addresses.
    std::vector<ServerStatus>& servers = current_.servers;
    auto known = std::ranges::find(servers, status->self, &ServerStatus::self);
    if (known == servers.end()) known = servers.insert(known, *status);
    if (seed_addresses_.contains(address)) std::rotate(servers.begin(), known, known + 1);
    for (const env::HostPort& listed : status->servers) Probe(listed);
  }
  target.call.reset();
  EndRoundIfComplete();
}

void ServerFinder::EndRoundIfComplete() {
  if (!in_round_ || !first_lookups_.empty() ||
      std::ranges::any_of(targets_, [](const auto& entry) { return entry.second.call != nullptr; }))
    return;
  in_round_ = false;
  Publish();
}

void ServerFinder::Publish() {
  const ServerStatus own = self();
  const bool is_member = own.state == ServerStatus::State::kMember;
  std::vector<env::HostPort> reached;
  for (const ServerStatus& other : current_.servers) {
    const bool both_members = is_member && other.state == ServerStatus::State::kMember;
    const bool same_cluster = both_members && server::OriginOf(other.token) == server::OriginOf(own.token);
    if (!is_member || same_cluster) reached.push_back(other.lan);
    if (both_members && !same_cluster && reported_clusters_.insert(other.token).second) {
      LogError(Printable(other.self.name) + " at " + Printable(other.lan.ToString()) +
               " belongs to another cluster, whose data differs. Choose the cluster to keep, and start the servers of "
               "the other one with empty data directories");
    }
  }
  if (is_member) context_.file.RememberServers(reached);
  reached.push_back(own.lan);
  const std::lock_guard lock(mutex_);
  self_.servers = std::move(reached);
  last_ = std::exchange(current_, {});
  rounds_ended_ = round_;
  round_ended_.notify_all();
  timer_.Set(rounds_wanted_ > round_ ? 0 : kRoundIntervalNs, [this] { BeginRound(); });
}

}  // namespace quorate::cli::consul
