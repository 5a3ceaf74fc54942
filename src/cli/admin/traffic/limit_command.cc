// Implements `quorate limit`, which manages rate limits, and `quorate log-level`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/admin/commands.h"
#include "cli/admin/space/spaces_client.h"
#include "monitor/health/finding.h"
#include "quorate/traffic.pb.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

std::string FormatLimits(const v1::RateLimits& limits) {
  if (limits.limits().empty()) return "There are no limits.\n";
  Table table({"SPACE", "CALLER", "ADDRESS", "REQUESTS/S", "BYTES/S", "MODE"});
  const auto name_or_all = [](const std::string& name) { return name.empty() ? "(all)" : Printable(name); };
  for (const v1::RateLimit& limit : limits.limits()) {
    const auto bytes = static_cast<std::int64_t>(limit.bytes_per_second());
    table.Add({Printable(limit.space()), name_or_all(limit.caller()), name_or_all(limit.address()),
               limit.requests_per_second() == 0 ? "-" : std::to_string(limit.requests_per_second()),
               bytes == 0 ? "-" : server::health::FormatBytes(bytes), limit.report_only() ? "report only" : "enforce"});
  }
  return table.Text();
}

Status CallAndPrintLimits(const char* method, const google::protobuf::Message& request, space::SpacesClient& client) {
  v1::RateLimits response;
  RETURN_IF_ERROR(client.CallTraffic(method, request, &response));
  return client.Print(response, FormatLimits(response));
}

std::string DescribeRates(const v1::RateLimit& limit) {
  const std::uint64_t requests = limit.requests_per_second();
  const auto bytes = static_cast<std::int64_t>(limit.bytes_per_second());
  return (requests == 0 ? "any number of" : std::to_string(requests)) + " requests and " +
         (bytes == 0 ? "any number of bytes" : server::health::FormatBytes(bytes)) + " per second" +
         (limit.report_only() ? ", which only reported" : "");
}

// A misspelled caller would otherwise be limited without any effect.
void WarnIfUnmatched(const v1::RateLimit& limit, space::SpacesClient& client) {
  constexpr std::uint32_t kRowsMax = 200;
  v1::TopRequest request;
  request.set_space(limit.space());
  request.set_rows(kRowsMax);
  v1::TopResponse top;
  if (!client.CallTraffic("Top", request, &top).ok()) return;

  const auto lacks = [](const auto& rows, const std::string& name) {
    const auto matches = [&name](const v1::UsageRow& row) { return row.name() == name; };
    return !name.empty() && std::ranges::none_of(rows, matches);
  };
  if (!lacks(top.callers(), limit.caller()) && !lacks(top.addresses(), limit.address())) return;
  std::fflush(stdout);
  std::fputs(WithProgramName("Warning: this limit matches no recent client that `quorate top` shows.\n").c_str(),
             stderr);
}

Status SetLimit(const v1::RateLimit& wanted, space::SpacesClient& client) {
  if (wanted.requests_per_second() == 0 && wanted.bytes_per_second() == 0)
    return Status::InvalidArgument("give --requests, --bytes or both");
  v1::RateLimits before, after;
  RETURN_IF_ERROR(client.CallTraffic("ListLimits", v1::ListLimitsRequest(), &before));
  RETURN_IF_ERROR(client.CallTraffic("SetLimit", wanted, &after));

  // The server lists the new limit last, with its caller and address as `quorate top` spells them.
  const v1::RateLimit& stored = after.limits().empty() ? wanted : *after.limits().rbegin();
  std::string text = FormatLimits(after);
  for (const v1::RateLimit& old : before.limits()) {
    if (old.space() == stored.space() && old.caller() == stored.caller() && old.address() == stored.address())
      text += "This replaces a limit of " + DescribeRates(old) + ".\n";
  }
  RETURN_IF_ERROR(client.Print(after, text));
  WarnIfUnmatched(stored, client);
  return Status::Ok();
}

void AddLimitScopeOptions(CLI::App& command, v1::RateLimit* limit) {
  // An empty shell variable must not widen a limit to the whole space.
  const auto not_empty = [](const std::string& text) { return std::string(text.empty() ? "it is empty" : ""); };
  command.add_option("SPACE", *limit->mutable_space(), "the space, such as default")->required();
  command.add_option("--caller", *limit->mutable_caller(), "only this caller, as `quorate top` shows it")
      ->check(not_empty);
  command.add_option("--address", *limit->mutable_address(), "only the clients at this IP address")->check(not_empty);
}

}  // namespace

void AddLimit(CLI::App& app, Action* action) {
  CLI::App& group = *app.add_subcommand("limit", "Limit the requests and bytes per second of a space or a caller.");
  group.require_subcommand(1);
  const auto limit = std::make_shared<v1::RateLimit>();
  const auto store = [limit](space::SpacesClient& client) { return CallAndPrintLimits("SetLimit", *limit, client); };
  CLI::App& set = space::AddCommand(group, "set", "Set or replace a limit, for all protocols.", action,
                                    [limit](space::SpacesClient& client) { return SetLimit(*limit, client); });
  AddLimitScopeOptions(set, limit.get());
  set.add_option_function<std::uint32_t>(
         "--requests", [limit](std::uint32_t rate) { limit->set_requests_per_second(rate); },
         "requests per second, on each member")
      ->check(CLI::Range(1, INT32_MAX));
  set.add_option_function<std::uint64_t>(
      "--bytes", [limit](std::uint64_t rate) { limit->set_bytes_per_second(rate); },
      "bytes of requests and responses per second, on each member");
  set.add_flag_callback(
      "--report-only", [limit] { limit->set_report_only(true); }, "only log and count what would be limited");
  set.footer("Example:\n  quorate limit set default --caller batch --requests 200 --bytes 1MB");
  AddLimitScopeOptions(space::AddCommand(group, "remove", "Remove a limit.", action, store), limit.get());
  const auto list = [](space::SpacesClient& client) {
    return CallAndPrintLimits("ListLimits", v1::ListLimitsRequest(), client);
  };
  space::AddCommand(group, "list", "List the limits that a member enforces.", action, list,
                    space::CalledIn::kSelectedSpace);
}

void AddLogLevel(CLI::App& app, Action* action) {
  const auto request = std::make_shared<v1::LogLevelRequest>();
  const auto run = [request](space::SpacesClient& client) -> Status {
    v1::LogLevelResponse response;
    RETURN_IF_ERROR(client.CallTraffic("SetLogLevel", *request, &response));
    return client.Print(response,
                        Printable("Member " + response.member() + " logs at level " + response.level()) + ".\n");
  };
  space::AddCommand(app, "log-level", "Show or change one member's log level, until it restarts.", action, run)
      .add_option("LEVEL", *request->mutable_level(), "debug, info, warn or error");
}

}  // namespace quorate::cli
