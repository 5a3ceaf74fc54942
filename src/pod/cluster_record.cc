#include "pod/cluster_record.h"

#include <algorithm>

#include "base/quantities.h"
#include "toolkit/json.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::string_view kOfferKeyPrefix = "offer.";  // A pod's name has no dot.

template <class Id>
bool ReadRecordId(std::string_view text, Id* id) {
  id->value = ParseInteger<std::uint64_t>(Trim(text), 16).value_or(0);
  return id->value != 0;
}

template <class Id>
bool ReadRecordIds(std::string_view list, std::set<Id>* ids) {
  for (const std::string_view item : SplitList(list)) {
    Id id;
    if (!ReadRecordId(item, &id)) return false;
    ids->insert(id);
  }
  return true;
}

bool ReadRecordMembers(std::string_view list, ClusterRecord* record) {
  for (const std::string_view item : SplitList(list)) {
    const std::size_t equals = item.find('=');
    const Result<env::HostPort> peer = env::ParseHostPort(item.substr(equals + 1));
    ReplicaId id;
    if (!peer.ok() || !ReadRecordId(item.substr(0, equals), &id)) return false;
    record->members[id] = *peer;
  }
  return true;
}

bool ReadRecordEntry(const std::string& key, std::string_view value, const PodNames& names, ClusterRecord* record) {
  if (key == "cluster") return ReadRecordId(value, &record->cluster);
  if (key == "replaces") return ReadRecordIds(value, &record->replaced_clusters);
  if (key == "members") return ReadRecordMembers(value, record);
  if (key == "removed") return ReadRecordIds(value, &record->removed);
  if (key == "recovery") record->recovery_report = value;
  if (key.starts_with(kOfferKeyPrefix)) {
    if (const std::optional<int> pod = names.Ordinal(key.substr(kOfferKeyPrefix.size()))) record->offers[*pod] = value;
  }
  const std::optional<int> ordinal = names.Ordinal(key);
  return !ordinal || ReadRecordId(value, &record->pods[*ordinal]);
}

}  // namespace

RecordData EncodeRecord(const ClusterRecord& record, const PodNames& names) {
  RecordData data;
  const auto add = [&data](const std::string& key, const std::string& item) {
    std::string& list = data[key];
    list.append(list.empty() ? "" : ",").append(item);
  };
  if (record.cluster) add("cluster", Hex(record.cluster.value));
  for (const ClusterId id : record.replaced_clusters) add("replaces", Hex(id.value));
  for (const auto& [ordinal, id] : record.pods) add(names.Name(ordinal), Hex(id.value));
  for (const auto& [id, peer] : record.members) add("members", Hex(id.value) + "=" + peer.ToString());
  for (const ReplicaId id : record.removed) add("removed", Hex(id.value));
  for (const auto& [ordinal, offer] : record.offers) add(std::string(kOfferKeyPrefix) + names.Name(ordinal), offer);
  if (!record.recovery_report.empty()) add("recovery", record.recovery_report);
  return data;
}

Result<ClusterRecord> DecodeRecord(const RecordData& data, const PodNames& names) {
  ClusterRecord record;
  for (const auto& [key, value] : data) {
    if (ReadRecordEntry(key, value, names, &record)) continue;
    return Status::InvalidArgument(
        "\"" + key + "\" in the ConfigMap " + names.stateful_set() +
        "-cluster is invalid: remove all data from the ConfigMap, and the pods will write it again");
  }
  return record;
}

}  // namespace quorate::cli::kubernetes
