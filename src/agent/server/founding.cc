#include "agent/server/founding.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/hex.h"
#include "base/sha256.h"

namespace quorate::cli::consul {
namespace {

class FoundingPlanner {
 public:
  FoundingPlanner(const ServerStatus& self, const std::vector<ServerStatus>& others) : self_(self), others_(others) {
    empty_.push_back(&self);
    for (const ServerStatus& other : others) {
      if (other.state == ServerStatus::State::kEmpty) empty_.push_back(&other);
    }
    std::ranges::sort(empty_, {}, &ServerStatus::self);
  }

  FoundingStep Plan() const {
    if (std::optional<FoundingStep> step = FollowMember()) return *std::move(step);
    if (self_.state == ServerStatus::State::kLeft)
      return Wait(
          "this server has left its cluster, and joins again when it reaches a member. If no member is left, see "
          "\"Leaving\" in docs/reference/consul-agent.md");
    if (std::string conflict = FindConflict(); !conflict.empty()) return Wait(std::move(conflict));
    if (!self_.promise.empty() && !IsDead(self_.promise)) return AwaitPromises();
    for (const Founders& list : LiveLists()) {
      const bool is_allowed = self_.promise.empty() || list < self_.promise;
      const bool is_reachable = std::ranges::all_of(list, [this](const Founder& one) { return Find(one) != nullptr; });
      if (is_allowed && is_reachable && std::ranges::binary_search(list, self_.self)) return Promise(list);
    }
    if (!LiveLists().empty() || !self_.promise.empty()) return Wait("other servers are founding the cluster");
    return Propose();
  }

 private:
  static FoundingStep Wait(std::string reason) { return {.reason = std::move(reason)}; }
  static FoundingStep Promise(Founders list) {
    return {.kind = FoundingStep::Kind::kPromise, .founders = std::move(list)};
  }

  FoundingStep Found() const {
    Founders founders = self_.promise;
    for (Founder& founder : founders) {
      if (const ServerStatus* server = Find(founder)) founder.peer = server->self.peer;
    }
    return {.kind = FoundingStep::Kind::kFound, .founders = founders, .token = ClusterTokenOf(founders)};
  }

  const ServerStatus* Find(const Founder& founder) const {
    if (founder == self_.self) return &self_;
    const auto found = std::ranges::find(others_, founder, &ServerStatus::self);
    return found == others_.end() ? nullptr : &*found;
  }

  // The founders that were quicker may need this server for their majority, so it cannot wait to be added.
  std::optional<FoundingStep> FollowMember() const {
    const bool may_found = self_.state == ServerStatus::State::kEmpty && !self_.promise.empty();
    std::optional<FoundingStep> step;
    for (const ServerStatus& other : others_) {
      if (other.state != ServerStatus::State::kMember) continue;
      if (may_found && other.token == ClusterTokenOf(self_.promise)) return Found();
      if (!step || other.token == self_.token) step = {.kind = FoundingStep::Kind::kJoin, .token = other.token};
    }
    return step;
  }

  std::string FindConflict() const {
    const ServerStatus* expecting = nullptr;
    for (std::size_t i = 0; i < empty_.size(); ++i) {
      const ServerStatus& server = *empty_[i];
      if (i > 0 && empty_[i - 1]->self.name == server.self.name)
        return "two servers are called " + server.self.name + ": give each its own node_name";
      if (server.bootstrap_expect == 0) continue;
      if (expecting != nullptr && expecting->bootstrap_expect != server.bootstrap_expect)
        return expecting->self.name + " and " + server.self.name + " differ in bootstrap_expect";
      expecting = &server;
    }
    return {};
  }

  bool IsDead(const Founders& list) const {
    return std::ranges::any_of(list, [&](const Founder& founder) {
      const ServerStatus* server = Find(founder);
      return server != nullptr && !server->promise.empty() && server->promise < list;
    });
  }

  // Returns the promised lists that may still be founded, the smallest first.
  std::vector<Founders> LiveLists() const {
    std::vector<Founders> lists;
    for (const ServerStatus* server : empty_) {
      if (!server->promise.empty() && !IsDead(server->promise)) lists.push_back(server->promise);
    }
    std::ranges::sort(lists);
    return lists;
  }

  FoundingStep AwaitPromises() const {
    for (const Founder& founder : self_.promise) {
      const ServerStatus* server = Find(founder);
      if (server != nullptr && server->promise == self_.promise) continue;
      if (server != nullptr) return Wait("waiting for " + founder.name + " to agree on the founders");
      return Wait("waiting for " + founder.name + ", which is to found the cluster with this server. If " +
                  founder.name + " is gone or has lost its data directory, stop all servers, and start them with " +
                  "empty data directories");
    }
    return Found();
  }

  // Only the first server proposes a list, so that servers that all reach each other never found two clusters.
  FoundingStep Propose() const {
    const auto first = std::ranges::find_if(empty_, [](const auto* server) { return server->bootstrap_expect != 0; });
    if (first == empty_.end()) return Wait("waiting for a cluster to join, because no server has bootstrap_expect");
    const std::size_t expected = (*first)->bootstrap_expect;
    if (empty_.size() < expected) {
      return Wait("waiting for more servers: " + std::to_string(empty_.size()) + " of " + std::to_string(expected) +
                  " are reachable");
    }
    if (*first != &self_) return Wait("waiting for " + (*first)->self.name + " to propose the founders");
    Founders list{self_.self};
    for (const ServerStatus* server : empty_) {
      if (server != &self_ && list.size() < expected) list.push_back(server->self);
    }
    std::ranges::sort(list);
    return Promise(std::move(list));
  }

  const ServerStatus& self_;
  const std::vector<ServerStatus>& others_;
  std::vector<const ServerStatus*> empty_;  // Sorted. Includes this server.
};

}  // namespace

FoundingStep PlanFounding(const ServerStatus& self, const std::vector<ServerStatus>& others) {
  return FoundingPlanner(self, others).Plan();
}

std::string ClusterTokenOf(const Founders& founders) {
  Writer w;
  for (const Founder& founder : founders) {
    w.PutBytes(founder.name);
    w.Put64(founder.nonce);
  }
  return "consul-" + HexBytes(Sha256::Of(w.str()).substr(0, 16));
}

}  // namespace quorate::cli::consul
