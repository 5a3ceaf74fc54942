#include "agent/watch_input.h"

#include <span>
#include <utility>

#include "frontend/consul/input.h"
#include "frontend/consul/output.h"

namespace quorate::cli::consul {
namespace {

using WatchField = std::pair<const char*, std::string_view>;  // A name, and the JSON that stands for a missing value.

constexpr WatchField kWatchedKeyFields[] = {{"Key", "\"\""},    {"CreateIndex", "0"}, {"ModifyIndex", "0"},
                                            {"LockIndex", "0"}, {"Flags", "0"},       {"Value", "null"},
                                            {"Session", "\"\""}};
constexpr WatchField kWatchedCheckFields[] = {
    {"Interval", "\"0s\""}, {"Timeout", "\"0s\""},      {"DeregisterCriticalServiceAfter", "\"0s\""},
    {"HTTP", "\"\""},       {"Header", "null"},         {"Method", "\"\""},
    {"Body", "\"\""},       {"TLSSkipVerify", "false"}, {"TCP", "\"\""}};

std::string WithAllFields(frontend::consul::Value object, std::span<const WatchField> fields) {
  frontend::consul::Output out;
  out.Object();
  for (const auto& [name, missing] : fields) out.Raw(name, object[name] ? object[name].raw() : missing);
  return out.Take();
}

}  // namespace

std::string WatchInputOf(const std::string& type, std::string_view body) {
  frontend::consul::Input input(body);
  std::string json;
  const char* copied = body.data();
  const auto complete = [&](frontend::consul::Value object, std::span<const WatchField> fields) {
    if (!object) return;
    json.append(copied, object.raw().data()).append(WithAllFields(object, fields));
    copied = object.raw().data() + object.raw().size();
  };
  for (const frontend::consul::Value& item : input.root().Items()) {
    if (type == "key") return WithAllFields(item, kWatchedKeyFields);
    if (type == "keyprefix") complete(item, kWatchedKeyFields);
    if (type == "checks") complete(item["Definition"], kWatchedCheckFields);
    if (type != "service") continue;
    for (const frontend::consul::Value& check : item["Checks"].Items())
      complete(check["Definition"], kWatchedCheckFields);
  }
  return json.append(copied, body.data() + body.size());
}

std::string TakeNewEvents(std::string_view body, std::optional<std::string>* last_id) {
  frontend::consul::Input input(body);
  std::string events, id = last_id->value_or("");
  for (const frontend::consul::Value& event : input.root().Items()) {
    id = event["ID"].Text();
    events.append(events.empty() ? "" : ",").append(event.raw());
    if (id == last_id->value_or(id)) events.clear();
  }
  *last_id = id;
  return "[" + events + "]";
}

}  // namespace quorate::cli::consul
