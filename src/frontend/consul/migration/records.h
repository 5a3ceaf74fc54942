// Converts the JSON of Consul's records to rows, and finds what the rows do not keep. Not thread-safe.
//
// A field counts as dropped if it is not empty and no parser has read it. So the fields of Consul versions that are
// newer than this program are reported too. Only fields that are known to repeat other data are exempt.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "frontend/consul/input.h"
#include "frontend/consul/migration/rows.h"

namespace quorate::frontend::consul::migration {

// Maps a kind of record and a field, such as "services: Locality", to the records that lose that field.
using DroppedFields = std::map<std::string, std::vector<std::string>>;

struct ConvertedRecords {
  Rows rows;
  DroppedFields dropped;

  void Add(const ConvertedRecords& other);
};

// Adds one item of a list. An item of the list of services is a node, with its services and checks.
void ConvertRecord(RecordKind kind, Value json, ConvertedRecords* converted);
// Adds one service of `node`. Returns false if the service is left out, as its checks must then be.
bool ConvertService(const std::string& node, Value json, ConvertedRecords* converted);
void ConvertCheck(Value json, ConvertedRecords* converted);

// Returns "heading: a, b and 12 more."
std::string ListSomeNames(const std::string& heading, const std::vector<std::string>& names);

// Consul's catalog lacks the definitions of the checks that its agents run.
bool LacksDefinition(const Check& check);

inline constexpr std::uint64_t kDefaultGraceNs = 15 * kMinute;

// Changes a check that Consul's agents kept up to date, so that it does not stay healthy when nobody runs it. Agents
// and applications get `grace_ns` to report. `known` is the check's definition, or null. Other checks stay as they are.
void AdoptCheck(bool on_member, const CheckDefinition* known, std::uint64_t grace_ns, Check* check);

}  // namespace quorate::frontend::consul::migration
