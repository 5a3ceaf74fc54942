#include "cli/data/locks/lock_print.h"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <cstdio>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/consul/locks.h"
#include "coord/znode/paths.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kListedRangesMax = 6;  // For each worker in `locks ls`.

// Converts for example FORCED_WRITE to forced-write.
std::string EnumToKebabCase(std::string name) {
  for (char& c : name) c = c == '_' ? '-' : static_cast<char>(std::tolower(c));
  return name;
}

std::string FormatTimeSpan(std::uint64_t ms) {
  const std::uint64_t seconds = (ms + 500) / 1000;  // An idle cluster's time advances in steps of seconds.
  if (seconds < 60) return std::to_string(seconds) + "s";
  if (seconds < 3600) return std::to_string(seconds / 60) + "m" + std::to_string(seconds % 60) + "s";
  return std::to_string(seconds / 3600) + "h" + std::to_string(seconds / 60 % 60) + "m";
}

std::string ModeText(const v1::Ticket& ticket) {
  const std::string mode = EnumToKebabCase(v1::LockMode_Name(ticket.mode()));
  if (ticket.mode() == v1::PARTITIONED && ticket.places() == 0) return "placeholder";  // For a worker, after a restore.
  const bool has_places = ticket.mode() == v1::SEMAPHORE || ticket.mode() == v1::PARTITIONED;
  return has_places ? mode + "/" + std::to_string(ticket.places()) : mode;
}

// Formats the partitions whose tokens are at least `from_token`, for example as "0-15,17,40-42".
std::string PartitionRanges(const v1::Ticket& worker, std::int64_t from_token, std::size_t ranges_max = SIZE_MAX) {
  std::vector<std::uint32_t> numbers;
  for (const v1::Partition& partition : worker.partitions()) {
    if (partition.token() >= from_token) numbers.push_back(partition.number());
  }
  std::ranges::sort(numbers);

  std::vector<std::string> ranges;
  for (std::size_t first = 0, last = 0; first < numbers.size(); first = ++last) {
    if (ranges.size() == ranges_max) {
      ranges.emplace_back("...");
      break;
    }
    while (last + 1 < numbers.size() && numbers[last + 1] == numbers[last] + 1) ++last;
    ranges.push_back(first == last ? absl::StrCat(numbers[first]) : absl::StrCat(numbers[first], "-", numbers[last]));
  }
  return absl::StrJoin(ranges, ",");
}

std::string StoppingRanges(const v1::Ticket& worker, std::size_t ranges_max = SIZE_MAX) {
  return worker.stop_from() == 0 ? "" : PartitionRanges(worker, worker.stop_from(), ranges_max);
}

std::string PartitionsText(const v1::Ticket& worker, std::size_t ranges_max = SIZE_MAX) {
  if (worker.partitions().empty()) return "none";
  const std::string stopping = StoppingRanges(worker, ranges_max);
  return PartitionRanges(worker, 0, ranges_max) + (stopping.empty() ? "" : " (stopping " + stopping + ")");
}

std::string OwnerText(const std::string& text, const std::string& user) {
  return Printable((text.empty() ? "-" : text) + (user.empty() ? "" : " (user " + user + ")"));
}

// Returns the path of the znode that `prefix` guards, or an empty string if it guards ordinary keys.
std::string GuardedZnode(std::string_view prefix) {
  if (!prefix.starts_with(coord::GuardedKeyOf("/")) || !prefix.ends_with('/')) return {};
  return std::string(coord::ParentOf(prefix.substr(coord::kZnodeGuardPrefix.size())));
}

std::string GuardsText(const v1::Lock& lock) {
  std::vector<std::string> guards;
  for (const std::string& prefix : lock.guards()) guards.push_back(GuardText(prefix));
  return guards.empty() ? "-" : Printable(absl::StrJoin(guards, " "));
}

JsonObject TicketJson(const std::string& lock, const v1::Ticket& ticket) {
  JsonObject out;
  out.AddBytes("lock", lock).Add("ticket", ticket.ticket()).Add("session", Hex(ticket.session()));
  out.Add("token", ticket.token()).Add("mode", EnumToKebabCase(v1::LockMode_Name(ticket.mode())));
  out.Add("places", std::uint64_t{ticket.places()}).AddBytes("owner", ticket.owner()).AddBytes("user", ticket.user());
  out.Add("age_ms", ticket.age_ms()).Add("ttl_ms", ticket.ttl_ms()).Add("ttl_left_ms", ticket.ttl_left_ms());
  out.Add("wait_left_ms", ticket.wait_left_ms());
  if (ticket.mode() != v1::PARTITIONED) return out;
  out.Add("partition_count", ticket.partitions_size()).Add("partitions", PartitionRanges(ticket, 0));
  return out.Add("stopping", StoppingRanges(ticket));
}

void PrintLocksAsJson(const v1::ListLocksResponse& list) {
  for (const v1::Lock& lock : list.locks()) {
    std::vector<JsonObject> holders;
    std::vector<JsonObject> waiters;
    std::vector<JsonObject> guards;
    for (const v1::Ticket& ticket : lock.holders()) holders.push_back(TicketJson(lock.name(), ticket));
    for (const v1::Ticket& ticket : lock.waiters()) waiters.push_back(TicketJson(lock.name(), ticket));
    for (const std::string& prefix : lock.guards()) {
      guards.push_back(JsonObject().AddBytes("prefix", prefix));
      if (const std::string path = GuardedZnode(prefix); !path.empty()) guards.back().AddBytes("znode", path);
    }
    JsonObject out;
    out.AddBytes("name", lock.name()).Add("newest_token", lock.newest_token());
    out.Add("holder_count", lock.holder_count()).Add("waiter_count", lock.waiter_count());
    PrintLine(out.Add("holders", holders).Add("waiters", waiters).Add("guards", guards).Line());
  }
}

// A worker's own token admits no write, so the tables leave it out.
void AddPartitionedLockRows(const v1::Lock& lock, Table* table) {
  table->Add({Printable(lock.name()), ModeText(lock.holders(0)), std::to_string(lock.holder_count()), "0", "-", "-",
              "-", GuardsText(lock), "-"});
  for (const v1::Ticket& worker : lock.holders()) {
    table->Add(
        {"", "", "", "", "", FormatTimeSpan(worker.age_ms()), FormatTimeSpan(worker.ttl_left_ms()), "",
         absl::StrCat(OwnerText(worker.owner(), worker.user()), ": ", PartitionsText(worker, kListedRangesMax))});
  }
}

void PrintWorkers(const v1::Lock& lock) {
  Table table({"TICKET", "MODE", "AGE", "LEFT", "OWNER", "COUNT", "PARTITIONS"});
  for (const v1::Ticket& worker : lock.holders()) {
    table.Add({std::to_string(worker.ticket()), ModeText(worker), FormatTimeSpan(worker.age_ms()),
               FormatTimeSpan(worker.ttl_left_ms()), OwnerText(worker.owner(), worker.user()),
               std::to_string(worker.partitions_size()), PartitionsText(worker)});
  }
  std::fputs(table.Text().c_str(), stdout);
}

struct LockEdge {
  const v1::Lock* lock;
  const v1::Ticket* ticket;
  bool holds() const { return ticket->token() != 0; }
  std::string owner() const { return OwnerText(ticket->owner(), ticket->user()); }
};

// In each actor's list, the locks that it holds come before the locks that it waits for.
std::map<std::string, std::vector<LockEdge>> GroupEdgesByActor(const v1::ListLocksResponse& list) {
  std::map<std::string, std::vector<LockEdge>> actors;
  for (const bool holding : {true, false}) {
    for (const v1::Lock& lock : list.locks()) {
      for (const v1::Ticket& ticket : holding ? lock.holders() : lock.waiters()) {
        if (ticket.ticket() == 0) continue;  // A Consul lock, which has no queue.
        actors[ticket.thread() != 0 ? "thread " + Hex(ticket.thread()) : "session " + Hex(ticket.session())].push_back(
            {&lock, &ticket});
      }
    }
  }
  return actors;
}

std::string EdgeText(const LockEdge& edge) {
  const v1::Lock& lock = *edge.lock;
  std::string text = (edge.holds() ? "holds " : "waits for ") + Printable(lock.name()) + " (" + ModeText(*edge.ticket) +
                     ", for " + FormatTimeSpan(edge.ticket->age_ms()) + ", " +
                     FormatTimeSpan(edge.ticket->ttl_left_ms()) + " left)";
  if (edge.holds() || lock.holders().empty()) return text;
  text += " -> " + OwnerText(lock.holders(0).owner(), lock.holders(0).user());
  return lock.holder_count() == 1 ? text : text + " and " + std::to_string(lock.holder_count() - 1) + " more";
}

}  // namespace

std::string GuardText(const std::string& prefix) {
  if (prefix.starts_with(coord::consul::kGuardPrefix))
    return "consul:" + prefix.substr(coord::consul::kGuardPrefix.size());
  const std::string path = GuardedZnode(prefix);
  return path.empty() ? prefix : "znode:" + path;
}

bool IsPartitioned(const v1::Lock& lock) {
  return !lock.holders().empty() && lock.holders(0).mode() == v1::PARTITIONED && lock.holders(0).places() != 0;
}

void PrintLocks(const v1::ListLocksResponse& list, bool json) {
  if (json) return PrintLocksAsJson(list);
  Table table({"NAME", "MODE", "HOLDERS", "WAITERS", "TOKEN", "AGE", "LEFT", "GUARDS", "OWNER"});
  for (const v1::Lock& lock : list.locks()) {
    if (IsPartitioned(lock)) {
      AddPartitionedLockRows(lock, &table);
      continue;
    }
    const bool held = !lock.holders().empty();
    const v1::Ticket& first = held ? lock.holders(0) : v1::Ticket::default_instance();
    const bool has_token = first.token() != 0;  // A key held by a Consul session has neither token nor age.
    table.Add({Printable(lock.name()), held ? ModeText(first) : "free", std::to_string(lock.holder_count()),
               std::to_string(lock.waiter_count()), has_token ? std::to_string(first.token()) : "-",
               has_token ? FormatTimeSpan(first.age_ms()) : "-",
               has_token || first.ttl_ms() != 0 ? FormatTimeSpan(first.ttl_left_ms()) : "-", GuardsText(lock),
               OwnerText(first.owner(), first.user())});
  }
  std::fputs(table.Text().c_str(), stdout);
}

void PrintQueues(const v1::ListLocksResponse& list, bool json) {
  if (json) return PrintLocksAsJson(list);
  for (const v1::Lock& lock : list.locks()) {
    PrintLine(Printable(lock.name()) + ": " + std::to_string(lock.holder_count()) + " holding, " +
              std::to_string(lock.waiter_count()) + " waiting, newest token " + std::to_string(lock.newest_token()) +
              (lock.guards().empty() ? "" : ", guards " + GuardsText(lock)));
    if (IsPartitioned(lock)) {
      PrintWorkers(lock);
      continue;
    }
    Table table({"TICKET", "STATE", "MODE", "TOKEN", "AGE", "LEFT", "GIVES UP IN", "OWNER"});
    for (const bool holding : {true, false}) {
      for (const v1::Ticket& ticket : holding ? lock.holders() : lock.waiters()) {
        table.Add({std::to_string(ticket.ticket()), holding ? "holds" : "waits", ModeText(ticket),
                   holding ? std::to_string(ticket.token()) : "-", FormatTimeSpan(ticket.age_ms()),
                   FormatTimeSpan(ticket.ttl_left_ms()),
                   ticket.wait_left_ms() == 0 ? "-" : FormatTimeSpan(ticket.wait_left_ms()),
                   OwnerText(ticket.owner(), ticket.user())});
      }
    }
    if (!lock.holders().empty()) std::fputs(table.Text().c_str(), stdout);
  }
}

void PrintIncidents(const v1::ListLocksResponse& list, bool json) {
  for (const v1::LockIncident& incident : list.incidents()) {
    const std::string kind = EnumToKebabCase(v1::LockIncident::Kind_Name(incident.kind()));
    const std::string time = FormatTime(MsToNs(incident.time_ms()));
    if (json) {
      JsonObject out;
      out.Add("incident", kind).AddBytes("name", incident.name()).Add("time", time).AddBytes("user", incident.user());
      PrintLine(
          out.AddBytes("who", incident.who()).AddBytes("why", incident.why()).AddBytes("what", incident.what()).Line());
      continue;
    }
    std::string line = absl::StrJoin({time, incident.name(), kind}, " ");
    if (!incident.who().empty() || !incident.user().empty())
      line += " by " + OwnerText(incident.who(), incident.user());
    if (!incident.why().empty()) line += " (" + incident.why() + ")";
    PrintLine(Printable(line + ": " + incident.what()));
  }
}

void PrintLockGraph(const v1::ListLocksResponse& list, bool json) {
  for (const auto& [actor, edges] : GroupEdgesByActor(list)) {
    if (!json) {
      PrintLine(edges.front().owner());
      for (const LockEdge& edge : edges) PrintLine("  " + EdgeText(edge));
      continue;
    }
    std::vector<JsonObject> holds;
    std::vector<JsonObject> waits;
    for (const LockEdge& edge : edges)
      (edge.holds() ? holds : waits).push_back(TicketJson(edge.lock->name(), *edge.ticket));
    PrintLine(JsonObject().Add("actor", actor).Add("holds", holds).Add("waits", waits).Line());
  }
}

void PrintLockGraphAsDot(const v1::ListLocksResponse& list) {
  PrintLine("digraph locks {");
  for (const auto& [actor, edges] : GroupEdgesByActor(list)) {
    const std::string node = JsonString(actor);  // For printable text, JSON quoting is also valid in dot.
    std::printf("  %s [shape=box, label=%s];\n", node.c_str(), JsonString(edges.front().owner()).c_str());
    for (const LockEdge& edge : edges) {
      const std::string lock = JsonString("lock " + Printable(edge.lock->name()));
      if (edge.holds()) {
        std::printf("  %s -> %s [label=\"held by\"];\n", lock.c_str(), node.c_str());
      } else {
        std::printf("  %s -> %s [label=\"waits for\", style=dashed];\n", node.c_str(), lock.c_str());
      }
    }
  }
  PrintLine("}");
}

}  // namespace quorate::cli
