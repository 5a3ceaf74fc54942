#include "frontend/consul/login/claims.h"

#include <algorithm>
#include <optional>

#include "frontend/consul/rights.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

// Mappings may name the same claim many times, so the size of the token does not bound their result.
constexpr std::size_t kMappedClaimBytesMax = 256 << 10;

// Returns nullopt if the claim is absent or null. Unlike the fields of a request, claims match only their exact name.
std::optional<Value> ClaimOf(Value object, std::string_view name) {
  const std::optional<Value> claim = object.Member(name);
  return claim && *claim ? claim : std::nullopt;
}

std::string UnescapePointerStep(std::string_view step) {
  std::string name;
  for (std::size_t i = 0; i < step.size(); ++i) {
    const bool escape = step[i] == '~' && i + 1 < step.size();
    name += !escape ? step[i] : step[++i] == '1' ? '/' : '~';
  }
  return name;
}

// If `path` begins with a slash, it is a JSON pointer (RFC 6901). Otherwise it is the name of a claim.
std::optional<Value> FindClaim(Value claims, std::string_view path) {
  if (!path.starts_with('/')) return ClaimOf(claims, path);
  std::optional<Value> current = claims;
  while (current && !path.empty()) {
    const std::string_view step = path.substr(1, path.find('/', 1) - 1);
    path.remove_prefix(1 + step.size());
    if (current->kind() != json::Kind::kArray) {
      current = ClaimOf(*current, UnescapePointerStep(step));
      continue;
    }
    const std::vector<Value> items = current->Items();
    const Result<std::uint64_t> index = ParseUnsigned(step);
    current = index.ok() && *index < items.size() && items[*index] ? std::optional(items[*index]) : std::nullopt;
  }
  return current;
}

std::int64_t WholeNumberOf(Value number) {
  constexpr double kMagnitudeMax = 4e18;  // Leaves room to add a leeway.
  return static_cast<std::int64_t>(std::clamp(number.Double(), -kMagnitudeMax, kMagnitudeMax));
}

// Returns the text of a string, a number or a boolean. A number loses its fraction.
std::string TextOfClaim(Value claim) {
  if (claim.kind() == json::Kind::kTrue || claim.kind() == json::Kind::kFalse) return std::string(claim.raw());
  if (claim.kind() != json::Kind::kNumber) return claim.Text();
  // An integer keeps all its digits. Rounding could give two large ids the same name.
  const bool is_integer = claim.raw().find_first_of(".eE") == std::string_view::npos;
  return is_integer ? std::string(claim.raw()) : std::to_string(WholeNumberOf(claim));
}

// A single value counts as a list of one. Empty strings are left out.
Strings ListOfClaim(Value claim) {
  Strings list;
  for (const Value& item : claim.kind() == json::Kind::kArray ? claim.Items() : std::vector{claim}) {
    if (std::string text = TextOfClaim(item); !text.empty()) list.push_back(std::move(text));
  }
  return list;
}

void CheckClaimedTimes(const JwtConfig& config, Value claims, std::int64_t now_seconds) {
  const auto seconds_of = [claims](const char* name) {
    const std::optional<Value> claim = ClaimOf(claims, name);
    return claim ? std::optional(WholeNumberOf(*claim)) : std::nullopt;
  };
  const auto issued = seconds_of("iat"), not_before = seconds_of("nbf"), expires = seconds_of("exp");
  if (!expires && !config.keys.discovery_url.empty()) claims.Fail("the token has no expiration time (exp)");
  const std::optional<std::int64_t> starts = std::max(issued, not_before);
  if (!starts && !expires) claims.Fail("no issue time, notbefore, or expiration time encoded in token");
  const std::int64_t end = expires.value_or(starts.value_or(0) + config.expiration_leeway_seconds);
  if (now_seconds - config.clock_skew_seconds >= end) claims.Fail("the token is expired (exp)");
  if (now_seconds + config.clock_skew_seconds < starts.value_or(end - config.not_before_leeway_seconds))
    claims.Fail("the token is not valid yet (nbf)");
}

// RFC 7519, section 4.1.
void CheckClaimTypes(Value claims) {
  for (const std::string_view name : {"iss", "sub", "aud", "jti"}) {
    const std::optional<Value> claim = ClaimOf(claims, name);
    if (!claim) continue;
    const bool is_list = name == "aud" && claim->kind() == json::Kind::kArray;
    for (const Value& item : is_list ? claim->Items() : std::vector{*claim}) {
      if (item.kind() != json::Kind::kString) claims.Fail("the claim " + std::string(name) + " is not a string");
    }
  }
}

void CheckIssuerAndAudience(const JwtConfig& config, Value claims) {
  const std::optional<Value> issuer = ClaimOf(claims, "iss"), audience = ClaimOf(claims, "aud");
  for (const std::string* expected : {&config.issuer, &config.keys.discovery_url}) {
    if (!expected->empty() && (!issuer || issuer->Text() != *expected)) claims.Fail("invalid issuer claim (iss)");
  }
  if (!config.audiences.empty()) {
    const Strings claimed = audience ? ListOfClaim(*audience) : Strings();
    if (std::ranges::find_first_of(claimed, config.audiences) == claimed.end())
      claims.Fail("aud claim does not match any bound audience");
  } else if (audience && audience->raw() != "[]" && config.keys.discovery_url.empty()) {
    claims.Fail("audience claim found in JWT but no audiences are bound");
  }
}

}  // namespace

Result<LoginIdentity> IdentityOfClaims(const JwtConfig& config, std::string_view claims_json,
                                       std::int64_t now_seconds) {
  Input in(claims_json);
  const Value claims = in.root();
  CheckClaimTypes(claims);
  CheckClaimedTimes(config, claims, now_seconds);
  CheckIssuerAndAudience(config, claims);
  std::size_t bytes = 0;
  const auto find = [&](const Pair& mapping) -> std::optional<Value> {
    const std::optional<Value> claim = FindClaim(claims, mapping.name);
    bytes += claim ? claim->raw().size() : 0;
    if (bytes <= kMappedClaimBytesMax) return claim;
    claims.Fail("the mapped claims have more than 256 KiB");
    return std::nullopt;
  };
  LoginIdentity identity;
  for (const Pair& mapping : config.value_mappings) {
    if (const std::optional<Value> claim = find(mapping)) identity.values[mapping.value] = TextOfClaim(*claim);
  }
  for (const Pair& mapping : config.list_mappings) {
    if (const std::optional<Value> claim = find(mapping)) identity.lists[mapping.value] = ListOfClaim(*claim);
  }
  if (const Status valid = in.status("error validating claims: "); !valid.ok()) return Denied(valid.message());
  return identity;
}

}  // namespace quorate::frontend::consul
