#include "backup/etcd/etcd_membership.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <initializer_list>
#include <map>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "backup/etcd/reader.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "frontend/json/scanner.h"

namespace quorate::server::etcd_file {
namespace {

namespace json = frontend::json;

constexpr std::uint64_t kBootstrapTerm = 1;  // No leader has this term. Its entries add the first members.

// A value in a JSON document. A missing value behaves like an empty object, array or string.
class JsonValue {
 public:
  explicit JsonValue(const json::Document& document, std::size_t node = 0) : document_(&document), node_(node) {}

  // The elements of an array, or the alternating keys and values of an object.
  std::vector<JsonValue> Children() const {
    std::vector<JsonValue> children;
    if (!Is(json::Kind::kObject) && !Is(json::Kind::kArray)) return children;
    for (std::size_t at = node_ + 1; at < document_->nodes[node_].next; at = document_->nodes[at].next)
      children.emplace_back(*document_, at);
    return children;
  }
  JsonValue At(std::initializer_list<std::string_view> path) const {
    JsonValue value = *this;
    for (const std::string_view name : path) value = value.Field(name);
    return value;
  }
  bool Is(json::Kind kind) const { return node_ < document_->nodes.size() && document_->nodes[node_].kind == kind; }
  std::string Text() const {
    return Is(json::Kind::kString) ? json::Unescape(document_->TextOf(document_->nodes[node_])) : std::string();
  }

 private:
  JsonValue Field(std::string_view name) const {
    const std::vector<JsonValue> children = Children();
    for (std::size_t i = 0; i + 1 < children.size(); i += 2) {
      if (children[i].Text() == name) return children[i + 1];
    }
    return JsonValue(*document_, document_->nodes.size());
  }

  const json::Document* document_;
  std::size_t node_;
};

std::optional<json::Document> ScanJson(std::string_view text) {
  json::Document document{text, {}};
  std::string error;
  return json::ScanWhole(&document, &error) ? std::optional(std::move(document)) : std::nullopt;
}

ReplicaId ParseMemberId(std::string_view hex) {
  return ReplicaId(ParseLeadingInteger<std::uint64_t>(hex, 16));
}

struct DescribedMember {
  coord::MemberInfo info;
  bool is_promotion = false;
};

Result<DescribedMember> ParseMember(ReplicaId id, std::string_view text) {
  const std::optional<json::Document> document = ScanJson(text);
  if (!id || !document) return Status::DataLoss("the description of one of etcd's members is damaged");
  const JsonValue root(*document);
  DescribedMember member;
  member.info.id = id;
  member.info.name = root.At({"name"}).Text();
  for (const JsonValue& url : root.At({"peerURLs"}).Children()) member.info.peer_urls.push_back(url.Text());
  for (const JsonValue& url : root.At({"clientURLs"}).Children()) member.info.client_urls.push_back(url.Text());
  member.info.learner = root.At({"isLearner"}).Is(json::Kind::kTrue);
  member.is_promotion = root.At({"isPromote"}).Is(json::Kind::kTrue);
  return member;
}

// The members as of the log entry `index`.
struct MemberTable {
  std::uint64_t index = 0;
  std::map<ReplicaId, coord::MemberInfo> members;
  std::set<ReplicaId> removed;
  std::string version2_key;  // One of the clients' keys in the same snapshot, if it has any.

  std::vector<ReplicaId> Voters() const {
    std::vector<ReplicaId> voters;
    for (const auto& [id, member] : members) {
      if (!member.learner) voters.push_back(id);
    }
    return voters;
  }

  bool IsUrlTaken(const coord::MemberInfo& member) const {
    return std::ranges::any_of(members, [&](const auto& other) {
      return other.first != member.id &&
             std::ranges::find_first_of(other.second.peer_urls, member.peer_urls) != other.second.peer_urls.end();
    });
  }

  // As in etcd, a change that does not fit the current members has no effect.
  Status Apply(const walpb::ConfChange& change) {
    const ReplicaId id(change.node_id());
    if (!id || removed.contains(id)) return Status::Ok();
    if (change.type() == walpb::ConfChange::REMOVE_NODE) {
      if (members.erase(id) > 0) removed.insert(id);
      return Status::Ok();
    }
    ASSIGN_OR_RETURN(const DescribedMember member, ParseMember(id, change.context()));
    const auto known = members.find(id);
    if (member.is_promotion) {
      if (known != members.end()) known->second.learner = false;
    } else if (change.type() == walpb::ConfChange::UPDATE_NODE) {
      if (known != members.end() && !IsUrlTaken(member.info)) known->second.peer_urls = member.info.peer_urls;
    } else if (!IsUrlTaken(member.info)) {
      members.emplace(id, member.info);
    }
    return Status::Ok();
  }
};

Result<MemberTable> ReadDatabaseMembers(const std::string& database, std::uint64_t applied) {
  ASSIGN_OR_RETURN(const std::unique_ptr<EtcdFileReader> reader, EtcdFileReader::Open(database));
  MemberTable table;
  table.index = applied;
  RETURN_IF_ERROR(reader->Walk("members", [&](std::string_view key, std::string_view value) {
    const Result<DescribedMember> member = ParseMember(ParseMemberId(key), value);
    if (member.ok()) table.members[member->info.id] = member->info;
    return member.status();
  }));
  RETURN_IF_ERROR(reader->Walk("members_removed", [&](std::string_view key, std::string_view) {
    table.removed.insert(ParseMemberId(key));
    return Status::Ok();
  }));
  return table;
}

// Returns nullopt if the file is damaged or does not belong to the log. etcd skips such files too.
std::optional<MemberTable> ReadSnapshotMembers(const std::filesystem::path& path, const EtcdLog& log) {
  std::ifstream input(path, std::ios::binary);
  walpb::SnapshotFile file;
  walpb::RaftSnapshot snapshot;
  if (!file.ParseFromIstream(&input) || Crc32c(file.data()) != file.crc() || !snapshot.ParseFromString(file.data()))
    return std::nullopt;
  const std::optional<json::Document> document = ScanJson(snapshot.data());
  if (!document || log.TermAt(snapshot.metadata().index()) != snapshot.metadata().term()) return std::nullopt;
  const JsonValue cluster = JsonValue(*document).At({"Root", "Children", "0", "Children"});
  MemberTable table;
  table.index = snapshot.metadata().index();
  const std::vector<JsonValue> keys = JsonValue(*document).At({"Root", "Children", "1", "Children"}).Children();
  if (!keys.empty()) table.version2_key = "/" + keys.front().Text();
  const std::vector<JsonValue> members = cluster.At({"members", "Children"}).Children();
  for (std::size_t i = 0; i + 1 < members.size(); i += 2) {
    const ReplicaId id = ParseMemberId(members[i].Text());
    const auto part = [&](std::string_view name) {
      return ParseMember(id, members[i + 1].At({"Children", name, "Value"}).Text());
    };
    const Result<DescribedMember> configured = part("raftAttributes");
    if (!configured.ok()) return std::nullopt;
    coord::MemberInfo& member = table.members[id] = configured->info;
    if (const Result<DescribedMember> published = part("attributes"); published.ok()) {
      member.name = published->info.name;
      member.client_urls = published->info.client_urls;
    }
  }
  const std::vector<JsonValue> removed = cluster.At({"removed_members", "Children"}).Children();
  for (std::size_t i = 0; i < removed.size(); i += 2) table.removed.insert(ParseMemberId(removed[i].Text()));
  return table;
}

// Returns the members at a position from which the log continues without a gap, or nullopt if only the database has
// them.
std::optional<MemberTable> ReadStartingPoint(const EtcdLog& log, const std::string& snapshots) {
  std::set<std::filesystem::path, std::greater<>> newest_first;
  std::error_code error;
  for (std::filesystem::directory_iterator at(snapshots, error), end; !error && at != end; at.increment(error)) {
    if (at->path().extension() == ".snap") newest_first.insert(at->path());
  }
  for (const std::filesystem::path& path : newest_first) {
    std::optional<MemberTable> table = ReadSnapshotMembers(path, log);
    if (table && !table->members.empty()) return table;
  }
  return log.begin() == 0 && !log.changes().empty() ? std::optional(MemberTable()) : std::nullopt;
}

bool HasMajority(const std::vector<ReplicaId>& voters, const std::set<ReplicaId>& ids) {
  return 2 * std::ranges::count_if(voters, [&](ReplicaId id) { return ids.contains(id); }) > std::ssize(voters);
}

}  // namespace

std::vector<ReplicaId> EtcdMembership::Voters() const {
  std::vector<ReplicaId> voters;
  for (const coord::MemberInfo& member : members) {
    if (!member.learner) voters.push_back(member.id);
  }
  return voters;
}

const coord::MemberInfo* EtcdMembership::Find(ReplicaId id) const {
  const auto found = std::ranges::find(members, id, &coord::MemberInfo::id);
  return found == members.end() ? nullptr : &*found;
}

bool EtcdMembership::IsQuorum(const std::set<ReplicaId>& ids) const {
  return HasMajority(Voters(), ids) && (previous_voters.empty() || HasMajority(previous_voters, ids));
}

std::string FormatVoters(const EtcdMembership& membership) {
  std::set<std::string> sorted;
  for (const coord::MemberInfo& member : membership.members) {
    if (member.learner || member.peer_urls.empty()) continue;
    sorted.insert((member.name.empty() ? Hex(member.id.value) : member.name) + "=" + member.peer_urls.front());
  }
  std::string text;
  for (const std::string& voter : sorted) text.append(text.empty() ? "" : ",").append(voter);
  return text;
}

Result<EtcdMembership> ReadEtcdMembership(const EtcdLog& log, const std::string& snapshots, const std::string& database,
                                          std::uint64_t applied) {
  ASSIGN_OR_RETURN(const MemberTable in_database, ReadDatabaseMembers(database, applied));
  // If a crash cut the log off before `applied`, the log may lack changes that the database has.
  MemberTable table = applied > log.end().index ? in_database : ReadStartingPoint(log, snapshots).value_or(in_database);
  EtcdMembership membership;
  for (const EtcdLog::Change& logged : log.changes()) {
    if (logged.position.index <= table.index) continue;
    const bool is_pending = logged.position.index > applied && logged.position.term != kBootstrapTerm;
    membership.previous_voters = is_pending ? table.Voters() : std::vector<ReplicaId>();
    RETURN_IF_ERROR(table.Apply(logged.change));
  }
  for (auto& [id, member] : table.members) {
    const auto published = in_database.members.find(id);
    if (published != in_database.members.end() && !published->second.name.empty()) {
      member.name = published->second.name;
      member.client_urls = published->second.client_urls;
    }
    membership.members.push_back(std::move(member));
    table.removed.erase(id);
  }
  membership.removed.assign(table.removed.begin(), table.removed.end());
  return membership;
}

Status RequireNoVersion2Keys(const EtcdLog& log, const std::string& snapshots, const std::string& how_to_accept) {
  const MemberTable saved = ReadStartingPoint(log, snapshots).value_or(MemberTable());
  const EtcdLog::Version2Write& logged = log.last_version2_write();
  const std::string& key = logged.index > saved.index ? logged.key : saved.version2_key;
  if (key.empty()) return Status::Ok();
  return Status::FailedPrecondition("clients have written keys through etcd's version 2 API, such as " +
                                    json::Quoted(key) + ", and Quorate cannot keep those. To go on without them, " +
                                    how_to_accept);
}

}  // namespace quorate::server::etcd_file
