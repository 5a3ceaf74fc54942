// Rows holds encoded Consul records of all kinds, indexed by kind and key, so that the import can compare two sets of
// them. Not thread-safe.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "coord/consul/records.h"

namespace quorate::frontend::consul::migration {

using RowKey = std::pair<coord::consul::RecordKind, std::string>;
using Rows = std::map<RowKey, coord::consul::PackedRecord>;

template <class Record>
RowKey RowKeyOf(const Record& record) {
  return {Record::kKind, KeyOf(record)};
}

template <class Record>
void AddRow(const Record& record, Rows* rows) {
  (*rows)[RowKeyOf(record)] = Pack(record);
}

template <class Record>
std::vector<Record> RecordsIn(const Rows& rows) {
  std::vector<Record> records;
  for (auto it = rows.lower_bound({Record::kKind, ""}); it != rows.end() && it->first.first == Record::kKind; ++it) {
    records.push_back(*coord::consul::Unpack<Record>(it->second));
  }
  return records;
}

}  // namespace quorate::frontend::consul::migration
