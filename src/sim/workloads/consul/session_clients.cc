#include "sim/workloads/consul/session_clients.h"

#include <algorithm>

#include "base/time_units.h"
#include "frontend/consul/input.h"
#include "sim/checkers/consul_model.h"
#include "sim/core/history.h"

namespace quorate::sim::consul {
namespace {

constexpr std::uint64_t kTtlMs = 1'000, kLockDelayMsMax = 3'000, kLockKeys = 4;

}  // namespace

// One session and the key that it tries to lock.
struct SessionClients::Claim {
  std::string session, key;
  std::uint64_t delay_ms = 0;
  bool has_health_check = false;  // If true, the session may be invalidated at any moment.
  bool granted = false, released = false, ended = false;
  std::uint64_t renewed_ns = 0, acquired_ns = 0, destroyed_ns = UINT64_MAX;  // When each request was sent.
};

void SessionClients::DoRandomAction(std::uint64_t client) {
  if (!current_.contains(client) || current_[client]->ended) return CreateSession(client);
  Claim& claim = *current_[client];
  const std::uint64_t draw = random_.Below(100);
  if (draw < 5) {
    claim.ended = true;
    claim.destroyed_ns = now();
    frontends_.Send({"PUT", "session/destroy/" + claim.session, ""});
  } else if (draw < 15) {  // Go silent, and renew at about the time when the leader expires the session.
    claim.ended = true;
    cluster_.scheduler().At(claim.renewed_ns + (2 * kTtlMs + random_.Below(100)) * kMillisecond, kSimulator,
                            [this, &claim] { Renew(claim); });
  } else if (draw < 20) {
    claim.released = true;  // Never reset, because the release may arrive after any later acquire.
    frontends_.Send({"PUT", "kv/" + claim.key + "?release=" + claim.session, ""});
  } else if (draw < 30) {
    frontends_.Send({"PUT", "txn",
                     R"([{"KV":{"Verb":"set","Key":"data/0"}},{"KV":{"Verb":"check-session","Key":")" + claim.key +
                         R"(","Session":")" + claim.session + R"("}}])"});
  } else if (draw < 55) {
    Renew(claim);
  } else {
    Acquire(claim);
  }
}

void SessionClients::CreateSession(std::uint64_t client) {
  Claim& claim = *claims_.emplace_back(std::make_shared<Claim>());
  claim.key = Numbered("lock/", random_.Below(kLockKeys));
  claim.delay_ms = random_.Chance(300) ? 0 : random_.Below(kLockDelayMsMax);
  claim.has_health_check = random_.Chance(300);
  claim.renewed_ns = now();
  std::string body = Numbered(R"({"TTL":")", kTtlMs) + Numbered(R"(ms","LockDelay":")", claim.delay_ms) + R"(ms")";
  if (random_.Chance(500)) body += R"(,"Behavior":"delete")";
  if (claim.has_health_check) body += R"(,"Node":"host0","NodeChecks":["check0"])";
  frontends_.Send({"PUT", "session/create", body + "}"}, [this, client, &claim](const net::HttpResponse& response) {
    if (response.status != 200) return;
    claim.session = frontend::consul::Input(response.body)["ID"].Text();
    current_[client] = &claim;
  });
}

void SessionClients::Renew(Claim& claim) {
  frontends_.Send({"PUT", "session/renew/" + claim.session, ""},
                  [this, &claim, sent_ns = now()](const net::HttpResponse& response) {
                    if (response.status == 200) claim.renewed_ns = std::max(claim.renewed_ns, sent_ns);
                    if (response.status != 404) return;
                    claim.ended = true;
                    if (cluster_.monitor().model().consul().HasSession(claim.session)) {
                      cluster_.monitor().Report(
                          "consul-session", "session " + claim.session + " was reported as gone, but has not ended");
                    }
                  });
}

void SessionClients::Acquire(Claim& claim) {
  frontends_.Send(
      {"PUT", "kv/" + claim.key + "?acquire=" + claim.session, "mine"},
      [this, &claim, sent_ns = now()](const net::HttpResponse& response) {
        if (response.body != "true") return;
        ++grants_;
        claim.granted = true;
        claim.acquired_ns = std::max(claim.acquired_ns, sent_ns);
        for (const auto& other : claims_) {
          if (other.get() == &claim || other->key != claim.key || !AssumesLockHeld(claim) || !AssumesLockHeld(*other))
            continue;
          cluster_.monitor().Report("consul-lock", claim.key + " went to " + claim.session +
                                                       " within the TTL or the lock delay of " + other->session);
        }
      });
}

bool SessionClients::AssumesLockHeld(const Claim& claim) const {
  const std::uint64_t valid_until_ns =
      claim.has_health_check ? claim.acquired_ns : claim.renewed_ns + MinRealNs(2 * kTtlMs);
  return claim.granted && !claim.released &&
         now() < std::min(valid_until_ns, claim.destroyed_ns) + MinRealNs(claim.delay_ms);
}

}  // namespace quorate::sim::consul
