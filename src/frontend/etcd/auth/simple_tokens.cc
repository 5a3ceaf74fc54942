#include "frontend/etcd/auth/simple_tokens.h"

#include <charconv>
#include <optional>
#include <utility>
#include <variant>

#include "base/sha256.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
constexpr std::size_t kSecretLetters = 16;

struct Parts {
  std::string_view secret;
  LogIndex index;
};
std::optional<Parts> Parse(std::string_view token) {
  if (token.size() < kSecretLetters + 2 || token[kSecretLetters] != '.') return std::nullopt;
  const std::string_view number = token.substr(kSecretLetters + 1);
  std::uint64_t index = 0;
  const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), index);
  if (error != std::errc() || end != number.data() + number.size()) return std::nullopt;
  return Parts{token.substr(0, kSecretLetters), LogIndex(index)};
}

}  // namespace

coord::Credential SimpleTokens::Show(std::string_view token) {
  const std::optional<Parts> parts = Parse(token);
  if (!parts) return coord::InvalidToken();
  return coord::TokenCredential{parts->index, Sha256::Of(parts->secret)};
}

void SimpleTokens::Assign(const coord::RequestContext& context, const std::string& user, std::uint64_t auth_revision,
                          std::function<void(Result<std::string>)> done) {
  std::string secret;
  while (secret.size() < kSecretLetters) secret += kLetters[wiring_.random.Below(kLetters.size())];
  coord::RequestContext as = context;
  as.who = coord::Identity{{}, auth_revision};
  const coord::AssignToken assign{user, Sha256::Of(secret), wiring_.options.auth.token_ttl_ms};
  wiring_.backend.Propose(as, coord::Command{{}, assign},
                          [secret, done = std::move(done)](const Result<coord::CommandOutcome>& outcome) {
                            if (!outcome.ok()) return done(outcome.status());
                            if (!outcome->status.ok()) return done(outcome->status);
                            const LogIndex index = std::get<coord::AssignTokenResponse>(outcome->body).index;
                            done(secret + "." + std::to_string(index.value));
                          });
}

}  // namespace quorate::frontend::etcd
