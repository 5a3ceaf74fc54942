#include "server/traffic/traffic_settings.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "base/log_setup.h"
#include "coord/space/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "net/ip_address.h"
#include "quorate/traffic.pb.h"
#include "requests/request.h"

namespace quorate::server {
namespace {

constexpr std::size_t kRateLimitsMax = 1'000;

Status ChangeRateLimit(const v1::RateLimit& request, const coord::SpaceTable& table, std::vector<RateLimit>* limits) {
  const std::string caller = requests::UnescapeText(request.caller()).substr(0, requests::kKeyBytesMax);
  RateLimit limit{request.space(),      caller, "", request.requests_per_second(), request.bytes_per_second(),
                  request.report_only()};
  if (!request.address().empty()) {
    const std::optional<net::IpAddress> address = net::IpAddress::Parse(request.address());
    if (!address) return Status::InvalidArgument("quorate: the address of a limit is an IP address without a port");
    limit.host = address->ToString();
  }
  const std::size_t removed = std::erase_if(*limits, [&limit](const RateLimit& other) {
    return other.space == limit.space && other.caller == limit.caller && other.host == limit.host;
  });
  if (limit.requests_per_second == 0 && limit.bytes_per_second == 0)
    return removed > 0 ? Status::Ok() : Status::NotFound("quorate: there is no such limit: see quorate limit list");
  if (limit.space != coord::kDefaultSpace && table.FindByName(limit.space) == nullptr)
    return coord::errors::NoSuchSpace(limit.space);
  if (limits->size() >= kRateLimitsMax)
    return Status::FailedPrecondition("quorate: a cluster has at most 1,000 limits");
  limits->push_back(std::move(limit));
  return Status::Ok();
}

Result<std::string> ChangeLogLevel(const std::string& member_name, const v1::LogLevelRequest& request) {
  constexpr auto kLevels = std::to_array<std::string_view>({"debug", "info", "warn", "error"});
  if (!request.level().empty()) {
    const auto* const level = std::ranges::find(kLevels, request.level());
    if (level == kLevels.end())
      return Status::InvalidArgument("quorate: the log levels are debug, info, warn and error");
    LogWarn("the log level changes to " + request.level());
    SetLogLevel(static_cast<LogLevel>(level - kLevels.begin()));
  }
  v1::LogLevelResponse response;
  response.set_member(member_name);
  response.set_level(std::string(kLevels.at(static_cast<std::size_t>(CurrentLogLevel()))));
  return response.SerializeAsString();
}

}  // namespace

TrafficSettings::TrafficSettings(NodeCallDispatcher& calls, const std::string& member_name,
                                 spaces::SpaceManager& manager, requests::AdmissionQueue& queue)
    : manager_(manager), queue_(queue) {
  const auto set_limit = [this](const v1::RateLimit& request, const CallReply& reply, const coord::Origin& origin) {
    const auto change = [this, request](coord::PlacementPolicy& policy, const spaces::Nodes&) {
      return ChangeRateLimit(request, manager_.context().table(), &policy.rate_limits);
    };
    manager_.admin().SetPolicy(
        change,
        [this, reply](const Status& status) {
          if (!status.ok()) return reply(status);
          Tick();
          reply(EncodeLimits(""));
        },
        origin);
  };
  const auto list_limits = [this](const v1::ListLimitsRequest& request, const CallReply& reply) {
    reply(EncodeLimits(request.space()));
  };
  const auto set_log_level = [member_name](const v1::LogLevelRequest& request, const CallReply& reply) {
    reply(ChangeLogLevel(member_name, request));
  };
  calls.Register<v1::RateLimit>(NodeMethod::kSetLimit, set_limit);
  calls.Register<v1::ListLimitsRequest>(NodeMethod::kListLimits, list_limits);
  calls.Register<v1::LogLevelRequest>(NodeMethod::kSetLogLevel, set_log_level);
  Tick();
}

void TrafficSettings::Tick() {
  const coord::SpaceTable& table = manager_.context().table();
  const std::pair version(table.change_count(), table.policy().version);
  if (std::exchange(table_read_at_, version) != version) queue_.SetLimits(table.policy().rate_limits);
}

std::string TrafficSettings::EncodeLimits(const std::string& space) const {
  v1::RateLimits response;
  for (const RateLimit& limit : manager_.context().table().policy().rate_limits) {
    if (!space.empty() && limit.space != space) continue;
    v1::RateLimit& row = *response.add_limits();
    row.set_space(limit.space);
    row.set_caller(requests::EscapeText(limit.caller));
    row.set_address(limit.host);
    row.set_requests_per_second(limit.requests_per_second);
    row.set_bytes_per_second(limit.bytes_per_second);
    row.set_report_only(limit.report_only);
  }
  return response.SerializeAsString();
}

}  // namespace quorate::server
