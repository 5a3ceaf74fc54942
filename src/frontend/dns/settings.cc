#include "frontend/dns/settings.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/quantities.h"
#include "base/spelling/closest_match.h"
#include "base/time_units.h"
#include "env/posix/text_file.h"
#include "frontend/dns/message.h"
#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::string_view kServiceTtlPrefix = "service_ttl.";
constexpr std::size_t kDomainBytesMax = 100;  // Leaves space for the labels that the server prepends.
constexpr std::uint64_t kDatagramBytesMax = 65'000;
constexpr std::uint64_t kRateBytesMax = 1 << 30;

Result<std::uint32_t> ParseTtl(std::string_view text) {
  ASSIGN_OR_RETURN(const std::uint64_t duration_ns, ParseDuration(text, kSecond));
  if (duration_ns % kSecond != 0 || duration_ns / kSecond > INT32_MAX) {
    return Status::InvalidArgument("a TTL must be in whole seconds and below 68 years");
  }
  return static_cast<std::uint32_t>(duration_ns / kSecond);
}

Result<std::string> ParseDomain(std::string_view text) {
  if (!EncodeName(text) || text.size() > kDomainBytesMax) {
    return Status::InvalidArgument("\"" + std::string(text) + "\" is not a domain of at most 100 bytes");
  }
  if (text.ends_with('.')) text.remove_suffix(1);
  return net::LowerCase(text);
}

Result<std::uint64_t> ParseBytesUpTo(std::string_view text, std::uint64_t max_bytes) {
  Result<std::uint64_t> bytes = ParseBytes(text);
  if (!bytes.ok() || (*bytes >= kPlainUdpBytes && *bytes <= max_bytes)) return bytes;
  return Status::InvalidArgument("must be between 512 and " + std::to_string(max_bytes) + " bytes");
}

Result<std::uint64_t> ParseRecordCount(std::string_view text) {
  std::uint64_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (error != std::errc() || end != text.data() + text.size())
    return Status::InvalidArgument("must be a whole number");
  return count;
}

Result<std::uint64_t> ParseRecursorTimeout(std::string_view text) {
  Result<std::uint64_t> timeout_ns = ParseDuration(text, kSecond);
  if (!timeout_ns.ok() || (*timeout_ns > 0 && *timeout_ns <= kRecursorTimeoutNsMax)) return timeout_ns;
  return Status::InvalidArgument("must be above zero and at most an hour");
}

Result<bool> ParseIsRandom(std::string_view text) {
  if (text != "sequential" && text != "random") return Status::InvalidArgument("must be sequential or random");
  return text == "random";
}

Status ApplySetting(const std::string& key, const std::string& value, Settings& settings) {
  const auto set = [](auto& field, auto parsed) {
    if (parsed.ok()) field = *parsed;
    return parsed.status();
  };
  if (key == "domain") return set(settings.domain, ParseDomain(value));
  if (key == "alt_domain") return set(settings.alt_domain, ParseDomain(value));
  if (key == "node_ttl") return set(settings.node_ttl, ParseTtl(value));
  if (key == "negative_ttl") return set(settings.negative_ttl, ParseTtl(value));
  if (key == "service_ttl") return set(settings.service_ttls["*"], ParseTtl(value));
  if (key.starts_with(kServiceTtlPrefix))
    return set(settings.service_ttls[key.substr(kServiceTtlPrefix.size())], ParseTtl(value));
  if (key == "only_passing") return set(settings.only_passing, ParseBoolValue(value));
  if (key == "udp_bytes") return set(settings.udp_bytes, ParseBytesUpTo(value, kDatagramBytesMax));
  if (key == "rate") return set(settings.rate_bytes, ParseBytesUpTo(value, kRateBytesMax));
  if (key == "trusted") return set(settings.trusted, net::ParseNetworks(value));
  if (key == "token_file") return set(settings.token, env::ReadTokenFile(value));
  if (key == "a_record_limit") return set(settings.address_records_max, ParseRecordCount(value));
  if (key == "recursor_timeout") return set(settings.recursor_timeout_ns, ParseRecursorTimeout(value));
  if (key == "recursor_strategy") return set(settings.shuffles_recursors, ParseIsRandom(value));
  if (key == "recursors")
    return Status::InvalidArgument("recursive queries are not supported: put a resolver in front of Quorate");
  const std::string suggestion(
      ClosestMatch(key, {"domain", "alt_domain", "node_ttl", "negative_ttl", "service_ttl", "only_passing", "udp_bytes",
                         "rate", "trusted", "token_file", "a_record_limit", "recursor_timeout", "recursor_strategy"}));
  return Status::InvalidArgument("there is no such setting" +
                                 (suggestion.empty() ? "" : "; did you mean " + suggestion + "?"));
}

}  // namespace

std::uint32_t Settings::ServiceTtl(std::string_view lower_case_name) const {
  std::uint32_t ttl = 0;
  for (const auto& [pattern, seconds] : service_ttls) {  // The longest matching pattern sorts last.
    if (pattern == lower_case_name) return seconds;
    if (pattern.ends_with('*') && lower_case_name.starts_with(pattern.substr(0, pattern.size() - 1))) ttl = seconds;
  }
  return ttl;
}

Result<Settings> ParseSettings(std::string_view list, TokenFile token_file) {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const std::string_view part : SplitList(list)) {
    if (const std::size_t equals = part.find('='); equals != std::string_view::npos) {
      pairs.emplace_back(net::LowerCase(Trim(part.substr(0, equals))), Trim(part.substr(equals + 1)));
    } else if (!pairs.empty() && pairs.back().first == "trusted") {
      pairs.back().second.append(",").append(part);
    } else {
      return Status::InvalidArgument("\"" + std::string(part) + "\" is not KEY=VALUE");
    }
  }
  Settings settings;
  for (const auto& [key, value] : pairs) {
    if (key == "token_file" && token_file == TokenFile::kIgnore) continue;
    const Status status = ApplySetting(key, value, settings);
    if (!status.ok()) return Status::InvalidArgument(key + ": " + status.message());
  }
  return settings;
}

ForwardedSettings SplitForForwarding(std::string_view list) {
  constexpr std::string_view kNewerKeys[] = {"a_record_limit", "recursor_timeout", "recursor_strategy"};
  ForwardedSettings lists;
  for (const std::string_view part : SplitList(list)) {
    const std::string key = net::LowerCase(Trim(part.substr(0, part.find('='))));
    std::string& chosen = std::ranges::contains(kNewerKeys, key) ? lists.newer : lists.original;
    chosen.append(chosen.empty() ? "" : ",").append(part);
  }
  return lists;
}

}  // namespace quorate::frontend::dns
