#include "coord/auth/tokens.h"

#include <algorithm>

#include "base/codec.h"
#include "base/time_units.h"

namespace quorate::coord {
namespace {

using store::Table;

constexpr std::uint8_t kFormatVersion = 1;
// What a member may ask for: more would overflow the clock, or outlive everybody.
constexpr std::uint64_t kTtlMaxMs = std::uint64_t{365} * 86'400 * 1'000;

std::string KeyOf(LogIndex index) {
  Writer w;
  w.PutOrdered64(index.value);
  return std::move(w).Take();
}

std::string Encode(const Tokens::Token& token) {
  Writer w;
  w.Put8(kFormatVersion);
  w.PutBytes(token.user);
  w.PutBytes(token.secret_digest);
  w.PutVarint(token.ttl_ms);
  w.Put64(token.deadline_ns);
  return std::move(w).Take();
}

}  // namespace

Tokens::Tokens(Tables& tables) : tables_(tables) {
  tables_.Scan(Table::kToken, [this](std::string_view key, std::string_view value) {
    Reader k(key);
    const LogIndex index(k.GetOrdered64());
    Reader r(value);
    const std::uint8_t version = r.Get8();
    Token token;
    token.user = r.GetBytes();
    token.secret_digest = r.GetBytes();
    token.ttl_ms = r.GetVarint();
    token.deadline_ns = r.Get64();
    if (!k.Done() || !r.Done() || version != kFormatVersion) {
      return tables_.Damaged("the record of token " + std::to_string(index.value));
    }
    deadlines_.insert({token.deadline_ns, index});
    tokens_.emplace(index, std::move(token));
  });
}

void Tokens::Assign(LogIndex index, const AssignToken& request, std::uint64_t now_ns) {
  Expire(now_ns);
  if (tokens_.size() >= kTokensMax) Erase(tokens_.find(deadlines_.begin()->second));
  Token token{request.user, request.secret_digest, std::min(request.ttl_ms, kTtlMaxMs), 0};
  token.deadline_ns = now_ns + token.ttl_ms * kMillisecond;
  tables_.Insert(Table::kToken, KeyOf(index), Bytes(Encode(token)));
  deadlines_.insert({token.deadline_ns, index});
  tokens_.emplace(index, std::move(token));
}

TokensResponse Tokens::Renew(const RenewTokens& request, std::uint64_t now_ns) {
  for (const LogIndex index : request.tokens) {
    const Found found = tokens_.find(index);
    if (found == tokens_.end() || found->second.deadline_ns <= now_ns) continue;
    Token& token = found->second;
    const std::uint64_t deadline_ns = now_ns + token.ttl_ms * kMillisecond;
    if (deadline_ns == token.deadline_ns) continue;
    const std::string before = Encode(token);
    deadlines_.erase({token.deadline_ns, index});
    token.deadline_ns = deadline_ns;
    deadlines_.insert({deadline_ns, index});
    tables_.Replace(Table::kToken, KeyOf(index), before, Bytes(Encode(token)));
  }
  return {};
}

TokensResponse Tokens::Expire(std::uint64_t now_ns) {
  while (!empty() && first_deadline_ns() <= now_ns) Erase(tokens_.find(deadlines_.begin()->second));
  return {};
}

void Tokens::EraseOf(std::string_view user) {
  for (Found next = tokens_.begin(); next != tokens_.end();) {
    const Found found = next++;
    if (found->second.user == user) Erase(found);
  }
}

void Tokens::EraseAll() {
  while (!empty()) Erase(tokens_.begin());
}

const Tokens::Token* Tokens::Find(LogIndex index, std::string_view secret_digest, std::uint64_t now_ns) const {
  const auto found = tokens_.find(index);
  if (found == tokens_.end() || found->second.secret_digest != secret_digest) return nullptr;
  return found->second.deadline_ns > now_ns ? &found->second : nullptr;
}

void Tokens::Erase(Found found) {
  const auto& [index, token] = *found;
  tables_.Erase(Table::kToken, KeyOf(index), Encode(token));
  deadlines_.erase({token.deadline_ns, index});
  tokens_.erase(found);
}

}  // namespace quorate::coord
