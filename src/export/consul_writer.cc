// Writes a snapshot that `consul snapshot restore` loads into a real Consul.
//
// Consul's leader panics if it cannot restore a record, so every record that Consul would reject is dropped and named.
#include <algorithm>
#include <fstream>
#include <map>
#include <set>
#include <type_traits>
#include <utility>

#include "coord/consul/indexes.h"
#include "export/consul_structs.h"
#include "export/consul_templates.h"
#include "export/source.h"
#include "export/writers.h"
#include "frontend/consul/builtin_registrar.h"
#include "frontend/consul/migration/records.h"
#include "frontend/consul/migration/snapshot_format.h"
#include "frontend/consul/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/rights.h"
#include "frontend/consul/routes/archive.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli {
namespace {

namespace api = frontend::consul;
using api::migration::SnapshotRecordType;

// Decodes each Consul record of `state`, and calls `visit` with it. The kinds come in the order of RecordKind.
template <class Visitor>
Status ForEachConsulRecord(const server::SourceState& state, Visitor visit) {
  return ForEachRow(state, store::Table::kConsul, [&visit](const replica::SnapshotRow& row) -> Status {
    const api::PackedRecord packed{static_cast<api::RecordKind>(row.key.empty() ? 0 : row.key[0]),
                                   std::string(row.value.view())};
#define QUORATE_VISIT(Record) \
  if (auto record = api::Unpack<api::Record>(packed)) return visit(*std::move(record));
    QUORATE_CONSUL_RECORDS(QUORATE_VISIT)
#undef QUORATE_VISIT
    return Status::DataLoss("a Consul record is damaged or of a newer format");
  });
}

std::vector<std::string> DescribeEach(const api::migration::DroppedFields& records) {
  std::vector<std::string> items;
  for (const auto& [what, names] : records) {
    items.push_back(api::migration::ListSomeNames(what, names));
    items.back().pop_back();  // The caller ends the sentence.
  }
  return items;
}

// ConsulStateWriter writes state.bin. Add must get the records in the order of RecordKind, so that a record comes after
// those that it refers to.
class ConsulStateWriter {
 public:
  // `agents` has the keys of the nodes that run an agent or a member. If `is_raised`, clients may have seen later
  // versions of the keys.
  ConsulStateWriter(StagedFile* file, api::Index index, bool is_raised, std::set<std::string> agents)
      : file_(file), index_(index), is_raised_(is_raised), agents_(std::move(agents)) {}

  Status Begin() { return file_->Append(PackedMap().Number("LastIndex", index_).Encode()); }

  Status Add(const api::TopicMark& mark) {
    if (mark.topic.empty()) floor_ = mark.index;
    return {};
  }
  Status Add(const api::Tombstone& tombstone) { return AddKeyTombstone(tombstone.topic, tombstone.index); }
  // No key lies within a range, so a list that overlaps it and has keys includes one of its ends.
  Status Add(const api::TombstoneRange& range) {
    RETURN_IF_ERROR(AddKeyTombstone(range.first, range.index));
    return AddKeyTombstone(range.last, range.index);
  }

  Status Add(const api::Timer& timer) {
    if (timer.name.starts_with(static_cast<char>(api::TimerKind::kLockDelay)))
      LeaveOut("lock delays", timer.name.substr(1));
    return {};
  }
  Status Add(const api::Event& event) {
    LeaveOut("events", event.name);
    return {};
  }
  Status Add(const api::Note& note) {
    if (note.id == api::kBootstrapNote) bootstrap_index_ = note.modify_index;
    if (note.id.starts_with(api::kCoordinateNotePrefix))
      LeaveOut("the network coordinates of nodes", note.id.substr(std::size(api::kCoordinateNotePrefix) - 1));
    return {};
  }

  // A Consul agent cannot register under a name that a healthy node with another id has. It can if there is no id.
  Status Add(api::Node node) {
    if (node.name.empty()) return Reject("nodes", node.id);
    const bool keeps_id =
        !agents_.contains(KeyOf(node)) && api::IsUuid(node.id) && node_ids_.insert(api::Lower(node.id)).second;
    if (!keeps_id) node.id.clear();
    nodes_.insert(KeyOf(node));
    return Write(SnapshotRecordType::kRegistration, ToConsulStruct(node), "node");
  }

  Status Add(const api::Service& service) {
    const bool is_valid = !service.id.empty() && !service.name.empty() && api::ValidateMeta(service.meta).empty();
    if (!nodes_.contains(api::Lower(service.node)) || !is_valid)
      return Reject("services", service.node + "/" + service.id);
    services_.insert(KeyOf(service));
    service_names_.insert(service.name);
    return Write(SnapshotRecordType::kRegistration, ToConsulStruct(service), "service");
  }

  Status Add(const api::Check& check) {
    if (check.service_id == api::kConsulService) return {};
    // Consul removes a node that has this check until its agent has joined, and then ends the node's sessions.
    if (check.id == api::kSerfHealth && check.status != api::kCritical) return {};
    const std::string name = check.node + "/" + check.id;
    const bool has_service =
        check.service_id.empty() || services_.contains(api::NodeScopedKey(check.node, check.service_id));
    if (!nodes_.contains(api::Lower(check.node)) || !has_service || check.id.empty()) return Reject("checks", name);

    // An agent has the definitions of its checks on its own disk. A member has them only in the replicated state.
    const bool loses_definition =
        check.definition_hidden && check.id != api::kSerfHealth && check.type != "maintenance";
    if (loses_definition && check.run_by_agent) {
      LeaveOut("the definitions of these checks, which Consul's agents must get from their files or their programs",
               name);
    } else if (loses_definition) {
      dropped_["the definitions of these checks, which programs registered with a member"].push_back(name);
    }
    return Write(SnapshotRecordType::kRegistration, ToConsulStruct(check), "check");
  }

  Status Add(const api::Session& session) {
    if (!api::IsUuid(session.id) || session.node.empty()) return Reject("sessions", session.id);
    return Write(SnapshotRecordType::kSession, ToConsulStruct(session), "session");
  }

  Status Add(api::Entry entry) {
    if (entry.key.empty() || (!entry.session.empty() && !api::IsUuid(entry.session))) return Reject("keys", entry.key);
    if (is_raised_) {
      entry.modify_index = index_;
      entry.lock_index = std::max(entry.lock_index, index_);
    }
    // After an import or a restore, lists have reported the floor. In Consul, only a tombstone can raise their index.
    if (entry.modify_index < floor_)
      RETURN_IF_ERROR(AddKeyTombstone(api::TopicOf(api::TopicKind::kKey, entry.key), floor_));
    return Write(SnapshotRecordType::kEntry, ToConsulStruct(entry), "key");
  }

  Status Add(const api::PreparedQuery& query) {
    if (!api::IsUuid(query.id) || (!query.session.empty() && !api::IsUuid(query.session)))
      return Reject("prepared queries", query.id);
    if (!ConsulCompilesTemplate(query)) return Reject("query templates", query.name.empty() ? query.id : query.name);
    return Write(SnapshotRecordType::kPreparedQuery, ToConsulStruct(query), "other record");
  }

  Status Add(const api::Policy& policy) {
    if (!api::IsUuid(policy.id) || policy.name.empty()) return Reject("policies", policy.id);
    return Write(SnapshotRecordType::kPolicy, ToConsulStruct(policy), "other record");
  }

  Status Add(const api::Role& role) {
    if (!api::IsUuid(role.id) || role.name.empty()) return Reject("roles", role.id);
    has_templated_policies_ = has_templated_policies_ || !role.grants.templated.empty();
    return Write(SnapshotRecordType::kRole, ToConsulStruct(role), "other record");
  }

  Status Add(const api::Token& token) {
    if (!api::IsUuid(token.id) || token.secret.empty()) return Reject("tokens", token.id);
    has_templated_policies_ = has_templated_policies_ || !token.grants.templated.empty();
    // As in Quorate, tokens count as a completed bootstrap. Otherwise anyone could gain control of them.
    if (token.id != api::kAnonymousToken && bootstrap_index_ == 0) bootstrap_index_ = token.create_index;
    return Write(SnapshotRecordType::kToken, ToConsulStruct(token), "token");
  }

  Status Add(const api::AuthMethod& method) {
    if (method.id.empty()) return Reject("auth methods", method.display_name);
    return Write(SnapshotRecordType::kAuthMethod, ToConsulStruct(method), "other record");
  }

  Status Add(const api::BindingRule& rule) {
    if (!api::IsUuid(rule.id) || rule.auth_method.empty()) return Reject("binding rules", rule.id);
    return Write(SnapshotRecordType::kBindingRule, ToConsulStruct(rule), "other record");
  }

  // Consul would derive the indexes of queries from the records, and so forget the deletions.
  Status Finish() {
    for (const char* table : {"kvs", "tombstones", "sessions", "prepared-queries", "coordinates", "acl-tokens",
                              "acl-policies", "acl-roles", "acl-binding-rules", "acl-auth-methods"})
      RETURN_IF_ERROR(WriteIndex(table, index_));

    api::Strings catalog{
        "nodes", "services", "checks", "service_last_extinction", "node_last_extinction", "service_kind.typical"};
    for (const std::string& name : service_names_) catalog.push_back("service." + name);
    for (const std::string& name : nodes_) catalog.push_back("node." + name);
    for (const std::string& name : catalog) {
      RETURN_IF_ERROR(WriteIndex(name, index_));
      RETURN_IF_ERROR(WriteIndex("peer.~:" + name, index_));  // Its name since Consul 1.13.
    }

    if (bootstrap_index_ != 0) RETURN_IF_ERROR(WriteIndex(api::migration::kBootstrapIndexName, bootstrap_index_));
    return file_->Close();
  }

  WrittenExport Report() {
    WrittenExport written;
    for (const char* noun : {"key", "session", "node", "service", "check", "token"})
      written.contents += CountOf(counts_[noun], noun) + ", ";
    written.contents += "and " + CountOf(counts_["other record"], "other record");
    written.continues_from = static_cast<Revision>(index_);
    written.dropped = DescribeEach(dropped_);
    written.left_out = DescribeEach(left_out_);
    written.needs.emplace_back(
        "Restore it before any agent can reach Consul's servers, or clients see an empty datacenter.");
    if (counts_["token"] != 0)
      written.needs.emplace_back("Enable ACLs in Consul with the same default policy, or anyone can read the data.");
    if (has_templated_policies_)
      written.needs.emplace_back("Use Consul 1.17 or later, or templated policies grant nothing.");
    return written;
  }

 private:
  Status Write(SnapshotRecordType type, const PackedMap& record, const char* counted_as = nullptr) {
    if (counted_as != nullptr) ++counts_[counted_as];
    return file_->Append(static_cast<char>(type) + record.Encode());
  }

  Status WriteIndex(const std::string& name, api::Index index) {
    return Write(SnapshotRecordType::kIndex, PackedMap().Text("Key", name).Number("Value", index));
  }

  // Does nothing for the topics of other records than keys.
  Status AddKeyTombstone(std::string_view topic, api::Index index) {
    if (topic.size() < 2 || topic[0] != static_cast<char>(api::TopicKind::kKey)) return {};
    const api::Index raised = is_raised_ ? index_ : std::max(index, floor_);
    return Write(SnapshotRecordType::kTombstone,
                 PackedMap().Text("Key", topic.substr(1)).Number("ModifyIndex", raised));
  }

  void LeaveOut(const std::string& what, std::string name) { left_out_[what].push_back(std::move(name)); }
  Status Reject(const std::string& kind, std::string name) {
    dropped_[kind + " that Consul would reject"].push_back(std::move(name));
    return {};
  }

  StagedFile* const file_;
  const api::Index index_;
  const bool is_raised_;
  const std::set<std::string> agents_;
  api::Index floor_ = 0;
  api::Index bootstrap_index_ = 0;
  bool has_templated_policies_ = false;
  std::set<std::string> nodes_, node_ids_, services_, service_names_;
  std::map<std::string, std::uint64_t> counts_;
  api::migration::DroppedFields dropped_, left_out_;
};

// Returns FAILED_PRECONDITION if the state has no Consul data.
Result<std::set<std::string>> ReadAgentNodes(const server::SourceState& state) {
  bool has_records = false;
  std::set<std::string> agents;
  RETURN_IF_ERROR(ForEachConsulRecord(state, [&]<class Record>(const Record& record) {
    has_records = true;
    if constexpr (std::is_same_v<Record, api::Service>) {
      if (record.id == api::kConsulService) agents.insert(api::Lower(record.node));
    } else if constexpr (std::is_same_v<Record, api::Check>) {
      if (record.id == api::kSerfHealth) agents.insert(api::Lower(record.node));
    }
    return Status::Ok();
  }));
  if (!has_records)
    return Status::FailedPrecondition("the source has no Consul data: is it the right cluster and --space?");
  return agents;
}

Status WriteConsulArchive(const std::string& state_path, std::uint64_t state_bytes, api::Index index,
                          StagedFile* file) {
  constexpr std::size_t kPieceBytes = 256 << 10;
  api::Output meta;
  meta.Object().Number("Version", 1).Text("ID", "1-" + std::to_string(index) + "-0");
  meta.Number("Index", index).Number("Term", 1).Number("Size", state_bytes);

  api::ArchiveWriter archive(meta.Take(), state_bytes);
  std::ifstream state(state_path, std::ios::binary);
  for (std::uint64_t left = state_bytes; left > 0;) {
    std::string piece(std::min<std::uint64_t>(left, kPieceBytes), '\0');
    if (!state.read(piece.data(), static_cast<std::streamsize>(piece.size())))
      return Status::Internal("cannot read the temporary file " + state_path);
    RETURN_IF_ERROR(file->Append(archive.Add(piece)));
    left -= piece.size();
  }
  return file->Close();
}

}  // namespace

Result<WrittenExport> WriteConsulSnapshot(const server::SourceState& state, Revision bump, StagingDirectory& staging) {
  constexpr char kStateFile[] = "state.bin";
  const auto index = static_cast<api::Index>(state.header.revision + bump);
  ASSIGN_OR_RETURN(std::set<std::string> agents, ReadAgentNodes(state));

  // The archive begins with the size of the state, so the state is written to a file of its own first.
  ASSIGN_OR_RETURN(StagedFile state_file, staging.CreateFile(kStateFile));
  ConsulStateWriter writer(&state_file, index, bump != 0, std::move(agents));
  RETURN_IF_ERROR(writer.Begin());
  RETURN_IF_ERROR(ForEachConsulRecord(state, [&writer](auto record) { return writer.Add(std::move(record)); }));
  RETURN_IF_ERROR(writer.Finish());

  ASSIGN_OR_RETURN(StagedFile result, staging.CreateFile(StagingDirectory::kResult));
  RETURN_IF_ERROR(WriteConsulArchive(staging.PathOf(kStateFile), state_file.size(), index, &result));
  return writer.Report();
}

}  // namespace quorate::cli
