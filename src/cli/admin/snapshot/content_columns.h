// Functions that print the ContentCounts of a snapshot. They may be called on any thread.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/content_counts.h"
#include "toolkit/json.h"

namespace quorate::cli {

// These two append to a table's heading and to a row.
inline std::vector<std::string> WithContentTitles(std::vector<std::string> titles) {
  titles.insert(titles.end(), {"ZNODES", "CONSUL KEYS", "SERVICES", "LOCKS"});
  return titles;
}
inline std::vector<std::string> WithContentCells(std::vector<std::string> cells, const server::ContentCounts& counts) {
  for (const std::uint64_t count : {counts.znodes, counts.consul_keys, counts.consul_services, counts.locks})
    cells.push_back(std::to_string(count));
  return cells;
}

inline JsonObject& AddContentCounts(const server::ContentCounts& counts, JsonObject& json) {
  json.Add("znodes", counts.znodes).Add("consul_keys", counts.consul_keys);
  return json.Add("consul_services", counts.consul_services).Add("locks", counts.locks);
}

}  // namespace quorate::cli
