// Implements `quorate top`, which shows the heaviest clients, and `quorate disconnect`.
#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "cli/admin/commands.h"
#include "cli/admin/space/spaces_client.h"
#include "client/retry.h"
#include "monitor/health/finding.h"
#include "quorate/traffic.pb.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

using UsageRows = google::protobuf::RepeatedPtrField<v1::UsageRow>;

struct TopArguments {
  v1::TopRequest request;
  bool storage = false;
  bool once = false;
};

std::string UsageBytes(std::uint64_t bytes) {
  return server::health::FormatBytes(static_cast<std::int64_t>(bytes));
}

std::vector<std::string> UsageNameCells(const v1::UsageRow& row) {
  return {(row.estimated() ? "~" : "") + (row.name().empty() ? "(others)" : Printable(row.name())),
          row.space().empty() ? "-" : Printable(row.space()), Printable(row.protocol())};
}

// The table is followed by one request of its first row, which ties a caller to its address and its keys.
std::string TrafficTable(const std::string& title, const UsageRows& rows) {
  const bool shows_open = title != "PREFIX";
  std::vector<std::string> header{title,   "SPACE", "PROTOCOL",  "REQ/S",   "IN/S",
                                  "OUT/S", "ERR/S", "LIMITED/S", "EVENTS/S"};
  if (shows_open) header.insert(header.end(), {"CONNS", "WATCHES", "~LEASES"});
  Table table(header);
  for (const v1::UsageRow& row : rows) {
    std::vector<std::string> cells = UsageNameCells(row);
    cells.insert(cells.end(),
                 {std::to_string(row.requests()), UsageBytes(row.bytes_in()), UsageBytes(row.bytes_out())});
    for (const std::uint64_t count :
         {row.errors(), row.limited(), row.watch_events(), row.connections(), row.watches(), row.leases()})
      cells.push_back(std::to_string(count));
    cells.resize(header.size());
    table.Add(cells);
  }
  if (rows.empty() || rows[0].example().operation().empty()) return table.Text() + "\n";
  const v1::UsageRow::Example& example = rows[0].example();
  std::string line = "  First row, for example: " + example.operation();
  if (!example.key().empty()) line += " " + example.key();
  line += " by " + example.caller() + " from " + example.address();
  if (example.address_is_reported()) line += " (reported)";
  if (!example.user_agent().empty()) line += " with " + example.user_agent();
  return table.Text() + Printable(line) + "\n\n";
}

std::string SpaceUsageText(const v1::TopResponse& top) {
  constexpr double kMicrosecondsPerPercent = 10'000;
  Table table({"SPACE", "MEMORY", "CPU"});
  for (const v1::SpaceUsage& row : top.spaces()) {
    const double percent = static_cast<double>(row.cpu_microseconds()) / kMicrosecondsPerPercent;
    table.Add({Printable(row.space()), UsageBytes(row.memory_bytes()), fmt::format("{:.1f} %", percent)});
  }
  return table.Text() + "\n";
}

std::string TopText(const v1::TopResponse& top) {
  std::string text = TrafficTable("CALLER", top.callers()) + TrafficTable("ADDRESS", top.addresses()) +
                     TrafficTable("PREFIX", top.prefixes()) + SpaceUsageText(top) +
                     "The rates cover the last few seconds. ~ marks an estimate.\n";
  if (top.missing_members().empty()) return text;
  return text + "warning: these members are down or not upgraded, and did not answer: " +
         Printable(absl::StrJoin(top.missing_members(), ", ")) + "\n";
}

std::string StorageText(const v1::TopResponse& top) {
  Table table({"PREFIX", "SPACE", "PROTOCOL", "SIZE", "OF THAT, HISTORY"});
  for (const v1::UsageRow& row : top.prefixes()) {
    std::vector<std::string> cells = UsageNameCells(row);
    cells.insert(cells.end(), {UsageBytes(row.stored_bytes()), UsageBytes(row.history_bytes())});
    table.Add(cells);
  }
  return table.Text() + "\nA row leaves out the longer prefixes that have their own row. ~ marks an estimate.\n";
}

Status ShowTop(const TopArguments& arguments, space::SpacesClient& client) {
  const std::string clear_screen = "\x1b[H\x1b[2J";
  v1::TopResponse top;
  RETURN_IF_ERROR(client.CallTraffic(arguments.storage ? "Storage" : "Top", arguments.request, &top));
  if (arguments.storage) return client.Print(top, StorageText(top));
  if (arguments.once || client.json() || ::isatty(STDOUT_FILENO) == 0) return client.Print(top, TopText(top));
  client::Retry refresh({.pause = std::chrono::seconds(1)});
  for (Status refreshed;; refreshed = client.CallTraffic("Top", arguments.request, &top)) {
    RETURN_IF_ERROR(client.Print(top, clear_screen + (refreshed.ok() ? TopText(top) : Printable(refreshed.message()))));
    refresh.Pause();
  }
}

Status DisconnectClients(const v1::DisconnectRequest& request, space::SpacesClient& client) {
  v1::DisconnectResponse response;
  RETURN_IF_ERROR(client.CallTraffic("Disconnect", request, &response));
  RETURN_IF_ERROR(client.Print(response, "Connections closed: " + std::to_string(response.closed()) + "\n"));
  if (response.missing_members().empty()) return Status::Ok();
  return Status::FailedPrecondition("these members did not answer, and may still have such connections: " +
                                    Printable(absl::StrJoin(response.missing_members(), ", ")));
}

}  // namespace

void AddTop(CLI::App& app, Action* action) {
  const auto arguments = std::make_shared<TopArguments>();
  const auto run = [arguments](space::SpacesClient& client) { return ShowTop(*arguments, client); };
  CLI::App& top = space::AddCommand(app, "top", "Show the heaviest callers, addresses and key prefixes.", action, run,
                                    space::CalledIn::kSelectedSpace);
  top.add_option("SPACE", *arguments->request.mutable_space(), "show only this space");
  top.add_flag("--storage", arguments->storage, "show which prefixes use the space's quota, history included");
  top.add_option(
      "--sort-by", *arguments->request.mutable_sort_by(),
      "requests, bytes_in, bytes_out, errors, limited, watch_events, cpu_microseconds, connections, watches or leases");
  top.add_option_function<std::uint32_t>(
      "--rows", [arguments](std::uint32_t rows) { arguments->request.set_rows(rows); },
      "rows in each table (default: 10)");
  top.add_flag("--once", arguments->once, "do not refresh, even in a terminal");
  top.footer("Root sees all spaces. The administrator of one space uses --space.");
}

void AddDisconnect(CLI::App& app, Action* action) {
  const auto request = std::make_shared<v1::DisconnectRequest>();
  const auto run = [request](space::SpacesClient& client) { return DisconnectClients(*request, client); };
  CLI::App& command = space::AddCommand(app, "disconnect", "Close the connections of a caller or an address.", action,
                                        run, space::CalledIn::kSelectedSpace);
  const auto not_empty = [](const std::string& text) { return std::string(text.empty() ? "it is empty" : ""); };
  command.add_option("SPACE", *request->mutable_space(), "close only the connections to this space");
  command.add_option("--caller", *request->mutable_caller(), "the caller, as `quorate top` shows it")->check(not_empty);
  command.add_option("--address", *request->mutable_address(), "the client's IP address, with or without its port")
      ->check(not_empty);
  command.footer("Clients may connect again. To slow one down, use `quorate limit set`.");
}

}  // namespace quorate::cli
