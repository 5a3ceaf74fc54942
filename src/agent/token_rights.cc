#include "agent/token_rights.h"

#include <algorithm>
#include <utility>

#include "env/posix/posix_clock.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/input.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kVerifiedTokensMax = 1'024, kBackgroundVerificationsMax = 8;
constexpr std::uint64_t kUsedTokenAgeMaxNs = 30 * kSecond, kIdleTokenAgeMaxNs = 300 * kSecond;
constexpr std::uint64_t kVerifyTimeoutNs = 4 * kSecond;

}  // namespace

TokenRights::TokenRights(ServerLink& link, AgentState& state, const AgentTokens& own_tokens, const std::string& node,
                         std::optional<std::uint64_t> ttl_ns)
    : link_(link),
      state_(state),
      own_tokens_(own_tokens),
      ttl_ns_(ttl_ns),
      recovery_rights_(frontend::consul::RecoveryRights(node)) {}

const frontend::consul::Rights* TokenRights::Find(const std::string& token) const {
  if (acls_disabled()) return &all_rights_;
  if (IsRecoveryToken(token)) return &recovery_rights_;

  const auto found = tokens_.find(token);
  if (found == tokens_.end()) return nullptr;
  if (ttl_ns_ && net::Reactor::NowNs() - found->second.verified_ns > *ttl_ns_) return nullptr;
  const std::int64_t expires_ns = found->second.expires_ns;
  return expires_ns != 0 && expires_ns <= env::PosixClock().WallNs() ? nullptr : &found->second.rights;
}

bool TokenRights::IsFresh(const std::string& token) const {
  if (acls_disabled() || IsRecoveryToken(token)) return true;
  const auto found = tokens_.find(token);
  const std::uint64_t age_max_ns = std::min(kUsedTokenAgeMaxNs, ttl_ns_.value_or(UINT64_MAX));
  return found != tokens_.end() && net::Reactor::NowNs() - found->second.verified_ns <= age_max_ns;
}

void TokenRights::Verify(const std::string& token, net::HttpClient::Done done) {
  ServerRequest request = link_.MakePut("internal/agent/rights", "", token);
  request.http.method = "GET";
  request.timeout_ns = kVerifyTimeoutNs;
  link_.servers().Send(std::move(request), [this, token, done = std::move(done)](Result<net::HttpReply> reply) {
    const int status = reply.ok() ? reply->status : 0;
    if (!IsOutage(reply)) supported_ = status != 404;
    if (status == 200) Remember(token, reply->body);
    if (status == 403 || status == 404) tokens_.erase(token);
    if (status == 403) state_.header.acls_disabled = false;
    done(std::move(reply));
  });
}

void TokenRights::Remember(const std::string& token, std::string_view body) {
  using frontend::consul::AccessLevel;
  using frontend::consul::Resource;
  frontend::consul::Input input(body);
  const bool enabled = input["ACLsEnabled"].Bool();
  const std::uint64_t now_ns = net::Reactor::NowNs();
  Verified verified{frontend::consul::Rights(input["DefaultAllow"].Bool()), input["ExpiresNs"].Number(), now_ns,
                    now_ns};
  for (const frontend::consul::Value& rule : input["Rules"].Items()) {
    verified.rights.Add({static_cast<Resource>(rule["Resource"].Number()), rule["Name"].Text(), rule["Prefix"].Bool(),
                         static_cast<AccessLevel>(rule["Level"].Number())});
  }
  if (!input["ACLsEnabled"] || !input.status().ok()) return;
  state_.header.acls_disabled = !enabled;
  if (!enabled) return tokens_.clear();
  if (const auto old = tokens_.extract(token)) verified.used_ns = old.mapped().used_ns;
  if (tokens_.size() == kVerifiedTokensMax)
    tokens_.erase(std::ranges::min_element(tokens_, {}, [](const auto& other) { return other.second.used_ns; }));
  tokens_.emplace(token, std::move(verified));
}

void TokenRights::OnReply(const std::string& token, const Result<net::HttpReply>& reply) {
  if (!reply.ok()) return;
  if (reply->status == 403) state_.header.acls_disabled = false;
  if (reply->status == 403 && reply->body.starts_with("ACL not found")) tokens_.erase(token);
  if ((reply->status != 200 && !IsHealthReport(*reply)) || !supported_) return;
  if (const auto found = tokens_.find(token); found != tokens_.end()) found->second.used_ns = net::Reactor::NowNs();
  if (!IsFresh(token)) VerifyInBackground(token);
}

void TokenRights::VerifyOld() {
  const std::uint64_t now_ns = net::Reactor::NowNs();
  // The anonymous token's rights tell whether ACLs are enabled.
  if (!mode_known_ || (acls_disabled() && now_ns >= next_mode_check_ns_)) {
    next_mode_check_ns_ = now_ns + kUsedTokenAgeMaxNs;
    VerifyInBackground("");
  }
  for (const auto& [token, verified] : tokens_) {
    if (now_ns - verified.verified_ns > kIdleTokenAgeMaxNs) VerifyInBackground(token);
  }
}

void TokenRights::VerifyInBackground(const std::string& token) {
  if (link_.offline() || in_flight_.size() >= kBackgroundVerificationsMax || !in_flight_.insert(token).second) return;
  Verify(token, [this, token](const Result<net::HttpReply>& reply) {
    in_flight_.erase(token);
    if (token.empty()) mode_known_ = !IsOutage(reply);
  });
}

}  // namespace quorate::cli::consul
