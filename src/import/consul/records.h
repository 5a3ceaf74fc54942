// Converts the JSON of Consul's records to rows, and finds what the rows do not keep. Not thread-safe.
//
// A field counts as dropped if it is not empty and no parser has read it. So the fields of Consul versions that are
// newer than this program are reported too. Only fields that are known to repeat other data are exempt.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "frontend/consul/input.h"
#include "import/consul/rows.h"

namespace quorate::cli::consul {

// Maps a kind of record and a field, such as "services: Locality", to the records that lose that field.
using DroppedFields = std::map<std::string, std::vector<std::string>>;

struct ConvertedRecords {
  Rows rows;
  DroppedFields dropped;

  void Add(const ConvertedRecords& other);
};

// Adds one item of a list. An item of the list of services is a node, with its services and checks.
void ConvertRecord(coord::consul::RecordKind kind, frontend::consul::Value json, ConvertedRecords* converted);

}  // namespace quorate::cli::consul
