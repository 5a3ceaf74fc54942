// Writes a data directory that ZooKeeper starts from: one snapshot at the start of the next epoch, and the epoch files.
//
// A client refuses a server whose zxid is lower than one that it has seen, which the new epoch rules out.
#include <zlib.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "backup/zookeeper/formats.h"
#include "backup/zookeeper/server_files.h"
#include "base/hex.h"
#include "coord/session/record.h"
#include "coord/znode/rows.h"
#include "export/source.h"
#include "export/writers.h"
#include "export/zookeeper_requirements.h"

namespace quorate::cli {
namespace {

using coord::Lifetime;
using coord::ZnodeRow;
using frontend::zookeeper::JuteWriter;

constexpr std::int64_t kOpenAclNumber = -1;
constexpr std::int64_t kUnusedDatabaseId = -1;
constexpr std::string_view kEndMarker = "/";  // The root's path is written as an empty string.

// The rows that a snapshot needs before, or together with, its znodes.
struct ZnodeTables {
  std::map<std::int64_t, coord::Acl> acls;
  std::map<std::string, coord::ChildCounts, std::less<>> child_counts;
  std::map<std::uint64_t, std::string> passwords;
  std::map<std::uint64_t, std::uint64_t> session_timeouts_ms;
};

Status DamagedZnodeRow() {
  return Status::DataLoss("a row of the znodes is damaged or of a newer format");
}

template <class Map>
Status DecodeInto(Map* map, typename Map::key_type key, const replica::SnapshotRow& row) {
  auto value = coord::DecodeFieldsRow<typename Map::mapped_type>(row.value.view());
  if (!value) return DamagedZnodeRow();
  map->emplace(std::move(key), *std::move(value));
  return Status::Ok();
}

Status AddZnodeRow(const replica::SnapshotRow& row, ZnodeTables* tables) {
  if (row.key.empty()) return DamagedZnodeRow();
  const std::string rest = row.key.substr(1);
  switch (static_cast<ZnodeRow>(row.key[0])) {
    case ZnodeRow::kAcl:
      return DecodeInto(&tables->acls, static_cast<std::int64_t>(Reader(rest).GetOrdered64()), row);
    case ZnodeRow::kParent:
      return DecodeInto(&tables->child_counts, rest, row);
    case ZnodeRow::kSession:
      return DecodeInto(&tables->passwords, Reader(rest).GetOrdered64(), row);
    case ZnodeRow::kImporting:
      return Status::FailedPrecondition("an import from ZooKeeper has not finished, so ZooKeeper still has the data");
    case ZnodeRow::kNode:
      return Status::Ok();
  }
  return DamagedZnodeRow();
}

Result<ZnodeTables> ReadZnodeTables(const server::SourceState& state) {
  ZnodeTables tables;
  RETURN_IF_ERROR(ForEachRow(state, store::Table::kZnode,
                             [&tables](const replica::SnapshotRow& row) { return AddZnodeRow(row, &tables); }));
  RETURN_IF_ERROR(ForEachRow(state, store::Table::kSession, [&tables](const replica::SnapshotRow& row) {
    const std::uint64_t id = Reader(row.key).GetOrdered64();
    const std::optional<coord::SessionRecord> session = coord::DecodeSession(row.value.view());
    if (!session) return Status::DataLoss("a session is damaged or of a newer format");
    if (tables.passwords.contains(id)) tables.session_timeouts_ms[id] = session->ttl_ms;
    return Status::Ok();
  }));
  return tables;
}

std::int64_t OwnerField(const coord::Znode& node) {
  if (node.lifetime == Lifetime::kContainer) return server::zookeeper_file::kContainerOwner;
  if (node.lifetime != Lifetime::kTtl) return node.owner;
  return static_cast<std::int64_t>(server::zookeeper_file::kTtlMark |
                                   std::min(node.ttl_ms, server::zookeeper_file::kTtlBits));
}

// ZooKeeperSnapshotWriter writes the parts of a snapshot file, which must come in the order of these methods.
class ZooKeeperSnapshotWriter {
 public:
  ZooKeeperSnapshotWriter(const ZnodeTables& tables, StagedFile file) : tables_(tables), file_(std::move(file)) {}

  // A session that cannot reconnect is written too. Its client may act on a lock until the session has timed out.
  Status WriteSessionsAndAcls() {
    buffer_ = server::zookeeper_file::kSnapshotMagic;
    out_.Long(kUnusedDatabaseId).Count(tables_.session_timeouts_ms.size());
    for (const auto& [id, timeout_ms] : tables_.session_timeouts_ms)
      out_.Long(static_cast<std::int64_t>(id)).Count(std::min<std::uint64_t>(timeout_ms, INT32_MAX));

    out_.Count(tables_.acls.size());
    for (const auto& [number, acl] : tables_.acls) out_.Long(number).Acl(acl);
    return Flush();
  }

  // A parent must be written before its children.
  Status WriteZnode(std::string_view path, const coord::Znode& node) {
    const auto found = tables_.child_counts.find(path);
    const coord::ChildCounts counts =
        found == tables_.child_counts.end() ? coord::ChildCounts{0, node.czxid} : found->second;
    // ZooKeeper fills in its own servers when it starts.
    const std::string_view data = path == coord::kConfigZnode ? "" : node.data;

    out_.Buffer(coord::ChildPrefixOf(path)).Buffer(node.null_data ? std::nullopt : std::optional(data));
    out_.Long(node.acl == 0 ? kOpenAclNumber : static_cast<std::int64_t>(node.acl));
    out_.Long(node.czxid).Long(node.mzxid).Long(node.ctime).Long(node.mtime);
    out_.Int(node.version).Int(counts.created).Int(node.aversion).Long(OwnerField(node)).Long(counts.pzxid);
    return Flush();
  }

  Status Finish() {
    out_.Buffer(kEndMarker);
    RETURN_IF_ERROR(Flush());
    out_.Long(static_cast<std::int64_t>(checksum_)).Buffer(kEndMarker);
    RETURN_IF_ERROR(Flush());
    return file_.Close();
  }

 private:
  Status Flush() {
    checksum_ = ::adler32_z(checksum_, reinterpret_cast<const Bytef*>(buffer_.data()), buffer_.size());
    Status appended = file_.Append(buffer_);
    buffer_.clear();
    return appended;
  }

  const ZnodeTables& tables_;
  StagedFile file_;
  std::string buffer_;
  JuteWriter out_{&buffer_};
  uLong checksum_ = 1;
};

Result<WrittenExport> WriteZnodes(const server::SourceState& state, const ZnodeTables& tables,
                                  const ZooKeeperTarget& target, StagedFile file) {
  ZooKeeperSnapshotWriter writer(tables, std::move(file));
  RETURN_IF_ERROR(writer.WriteSessionsAndAcls());

  ZooKeeperRequirements requirements(target);
  for (const auto& [number, acl] : tables.acls) requirements.AddAcl(acl);

  std::uint64_t znodes = 0;
  RETURN_IF_ERROR(ForEachRow(state, store::Table::kZnode, [&](const replica::SnapshotRow& row) {
    if (!row.key.starts_with(static_cast<char>(ZnodeRow::kNode))) return Status::Ok();
    const std::optional<coord::Znode> node = coord::DecodeZnode(row.value.view());
    if (!node) return DamagedZnodeRow();
    ++znodes;
    const std::string_view path = std::string_view(row.key).substr(1);
    requirements.AddZnode(path, *node);
    return writer.WriteZnode(path, *node);
  }));
  if (znodes == 0) return Status::FailedPrecondition("the source has no znodes: is it the right cluster and --space?");
  RETURN_IF_ERROR(writer.Finish());

  WrittenExport written;
  written.contents = CountOf(znodes, "znode") + " and " + CountOf(tables.session_timeouts_ms.size(), "session");
  ASSIGN_OR_RETURN(written.needs, requirements.Check());
  const auto expiring = std::ranges::count_if(tables.passwords, [](const auto& session) {
    return session.second != server::zookeeper_file::PasswordOf(session.first);
  });
  if (expiring != 0) {
    written.left_out.push_back("the passwords of " + CountOf(static_cast<std::uint64_t>(expiring), "session") +
                               " that began on Quorate, which expire after their timeouts");
  }
  return written;
}

}  // namespace

Result<WrittenExport> WriteZooKeeperDirectory(const server::SourceState& state, Revision bump,
                                              const ZooKeeperTarget& target, StagingDirectory& staging) {
  const Revision epoch = ((state.header.revision + bump) >> server::zookeeper_file::kCounterBits) + 1;
  const Revision zxid = epoch << server::zookeeper_file::kCounterBits;
  ASSIGN_OR_RETURN(const ZnodeTables tables, ReadZnodeTables(state));

  const std::string folder = std::string(StagingDirectory::kResult) + "/" + server::zookeeper_file::kVersionFolder;
  RETURN_IF_ERROR(staging.disk().CreateDirectory(StagingDirectory::kResult));
  RETURN_IF_ERROR(staging.disk().CreateDirectory(folder));
  ASSIGN_OR_RETURN(StagedFile snapshot,
                   staging.CreateFile(folder + "/snapshot." + Hex(static_cast<std::uint64_t>(zxid))));
  ASSIGN_OR_RETURN(WrittenExport written, WriteZnodes(state, tables, target, std::move(snapshot)));

  for (const char* name : {"/currentEpoch", "/acceptedEpoch"}) {
    ASSIGN_OR_RETURN(StagedFile file, staging.CreateFile(folder + name));
    RETURN_IF_ERROR(file.Append(std::to_string(epoch)));
    RETURN_IF_ERROR(file.Close());
  }
  RETURN_IF_ERROR(staging.disk().SyncDirectory(folder));
  RETURN_IF_ERROR(staging.disk().SyncDirectory(StagingDirectory::kResult));
  written.continues_from = zxid;
  return written;
}

}  // namespace quorate::cli
