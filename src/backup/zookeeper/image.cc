#include "backup/zookeeper/image.h"

#include <algorithm>

#include "coord/session/sessions.h"

namespace quorate::server::zookeeper_file {
namespace {

using coord::ImportedZnode;
using coord::Lifetime;
using frontend::zookeeper::JuteReader;
using frontend::zookeeper::Op;

// A snapshot writes its ACL table first, so a znode may refer to an ACL that was added later. Such a znode gets this
// placeholder until the log supplies the ACL.
coord::Acl UnknownAcl() {
  return {coord::AclEntry{}};
}

void SetOwner(std::int64_t owner, ImportedZnode* node) {
  const auto bits = static_cast<std::uint64_t>(owner);
  if (owner == kContainerOwner) {
    node->lifetime = Lifetime::kContainer;
  } else if ((bits & ~kTtlBits) == kTtlMark) {
    node->lifetime = Lifetime::kTtl;
    node->ttl_ms = bits & kTtlBits;
  } else if (owner != 0) {
    node->lifetime = Lifetime::kEphemeral;
    node->stat.ephemeral_owner = owner;
  }
}

}  // namespace

// The password comes from a java.util.Random that is seeded with the session id and a constant.
std::string PasswordOf(std::uint64_t session) {
  constexpr std::uint64_t kSecret = 0xb3415c00, kMultiplier = 0x5deece66d, kAddend = 11;
  Writer password;
  for (std::uint64_t state = session ^ kSecret ^ kMultiplier; password.size() < frontend::zookeeper::kPasswordBytes;) {
    state = state * kMultiplier + kAddend;
    password.Put32(static_cast<std::uint32_t>(state >> 16));
  }
  return std::move(password).Take();
}

void ReadData(JuteReader& in, ImportedZnode* node) {
  const std::optional<std::string_view> data = in.Buffer();
  node->data = data.value_or("");
  node->null_data = !data;
}

coord::Acl ReadAcl(JuteReader& in) {
  coord::Acl acl = in.Acl();
  if (acl.size() == 1 && acl.front() == coord::AclEntry{coord::AclEntry::kAll, {"world", "anyone"}}) return {};
  return acl;
}

void Image::ReadSnapshot(JuteReader& in) {
  for (std::int32_t remaining = in.Int(); remaining > 0 && in.ok(); --remaining) {
    const std::int64_t session = in.Long();
    session_timeouts_[session] = in.Int();
  }
  std::map<std::int64_t, coord::Acl> acls{{-1, {}}};
  for (std::int32_t remaining = in.Int(); remaining > 0 && in.ok(); --remaining) {
    const std::int64_t number = in.Long();
    acls[number] = ReadAcl(in);
  }
  for (std::string_view path = in.String(); path != "/" && in.ok(); path = in.String()) {
    ImportedZnode node;
    node.path = path.empty() ? "/" : path;
    ReadData(in, &node);
    const auto acl = acls.find(in.Long());
    node.acl = acl == acls.end() ? UnknownAcl() : acl->second;
    node.stat = {in.Long(), in.Long(), in.Long(), in.Long(), in.Int(), in.Int(), in.Int()};
    SetOwner(in.Long(), &node);
    node.stat.pzxid = in.Long();
    Add(std::move(node));
  }
}

void Image::Add(ImportedZnode node) {
  if (node.lifetime == Lifetime::kEphemeral) ephemerals_[node.stat.ephemeral_owner].insert(node.path);
  ImportedZnode& slot = znodes_[node.path];
  slot = std::move(node);
}

ImportedZnode* Image::Find(std::string_view path) {
  const auto found = znodes_.find(path);
  return found == znodes_.end() ? nullptr : &found->second;
}

bool Image::Apply(const LoggedTxn& txn) {
  JuteReader in(txn.body);
  switch (txn.op) {
    case Op::kCreate:
    case Op::kCreate2:
    case Op::kCreateContainer:
    case Op::kCreateTtl:
      ApplyCreate(txn, in);
      break;
    case Op::kDelete:
    case Op::kDeleteContainer:
      Delete(in.String(), txn.zxid);
      break;
    case Op::kSetData:
    case Op::kReconfig:
    case Op::kSetAcl:
      ApplyUpdate(txn, in);
      break;
    case Op::kCreateSession:
      session_timeouts_[txn.session] = in.Int();
      break;
    case Op::kCloseSession:
      ApplyCloseSession(txn);
      break;
    case Op::kMulti:
      return ApplyMulti(txn);
    default:
      return txn.op == Op::kCheck || txn.op == Op::kError;
  }
  return in.ok();
}

void Image::ApplyCreate(const LoggedTxn& txn, JuteReader& in) {
  ImportedZnode node;
  node.path = in.String();
  ReadData(in, &node);
  node.acl = ReadAcl(in);
  node.stat = {.czxid = txn.zxid, .mzxid = txn.zxid, .ctime = txn.time, .mtime = txn.time, .pzxid = txn.zxid};
  if (txn.op == Op::kCreateContainer || txn.op == Op::kCreateTtl) {
    node.lifetime = txn.op == Op::kCreateTtl ? Lifetime::kTtl : Lifetime::kContainer;
  } else if (in.Bool()) {
    node.lifetime = Lifetime::kEphemeral;
    node.stat.ephemeral_owner = txn.session;
  }
  const std::int32_t parent_cversion = in.Int();
  if (txn.op == Op::kCreateTtl) node.ttl_ms = static_cast<std::uint64_t>(in.Long());
  if (!node.path.starts_with('/')) return in.Fail();
  Delete(node.path, txn.zxid);
  ImportedZnode* const parent = Find(coord::ParentOf(node.path));
  if (parent == nullptr) return;  // The parent was deleted before the snapshot reached it.
  parent->stat.cversion = std::max(parent->stat.cversion, parent_cversion);
  Add(std::move(node));
}

void Image::Delete(std::string_view path, Revision zxid) {
  if (!path.starts_with('/')) return;
  if (ImportedZnode* const parent = Find(coord::ParentOf(path))) {
    parent->stat.pzxid = std::max(parent->stat.pzxid, zxid);
  }
  if (znodes_.erase(std::string(path)) == 0) return;
  const auto [first, last] = DescendantRange(znodes_, path);
  znodes_.erase(first, last);
}

void Image::ApplyUpdate(const LoggedTxn& txn, JuteReader& in) {
  ImportedZnode* const node = Find(in.String());
  if (node == nullptr) return;
  if (txn.op == Op::kSetAcl) {
    node->acl = ReadAcl(in);
    node->stat.aversion = in.Int();
    return;
  }
  ReadData(in, node);
  node->stat.version = in.Int();
  node->stat.mzxid = txn.zxid;
  node->stat.mtime = txn.time;
}

void Image::ApplyCloseSession(const LoggedTxn& txn) {
  JuteReader in(txn.body);
  const std::vector<std::string_view> listed_paths = in.Strings();  // Logged since ZooKeeper 3.6.
  if (in.ok()) {
    for (const std::string_view path : listed_paths) Delete(path, txn.zxid);
  }
  for (const std::string& path : ephemerals_[txn.session]) {
    const ImportedZnode* const node = Find(path);
    if (node != nullptr && node->stat.ephemeral_owner == txn.session) Delete(path, txn.zxid);
  }
  ephemerals_.erase(txn.session);
  session_timeouts_.erase(txn.session);
}

// A failed multi is logged too, including the operations before the error. None of them may be applied.
bool Image::ApplyMulti(const LoggedTxn& txn) {
  JuteReader in(txn.body);
  std::vector<LoggedTxn> parts;
  for (std::int32_t remaining = in.Int(); remaining > 0 && in.ok(); --remaining) {
    parts.push_back({txn.session, txn.zxid, txn.time, static_cast<Op>(in.Int()), in.String()});
    if (parts.back().op == Op::kError) return true;
  }
  return in.ok() &&
         std::ranges::all_of(parts, [this](const LoggedTxn& part) { return part.op != Op::kMulti && Apply(part); });
}

Status Image::Finalize() {
  const coord::Acl unknown = UnknownAcl();
  for (auto& [path, node] : znodes_) {
    if (!coord::IsValidPath(path)) return Status::DataLoss("invalid znode path " + path);
    if (node.acl == unknown) return Status::DataLoss("neither snapshot nor log has the ACL of " + path);
    // Quota usage is not logged, so recompute it.
    if (path.starts_with("/zookeeper/quota/") && coord::BaseNameOf(path) == "zookeeper_stats") {
      node.data = QuotaUsage(coord::ParentOf(path).substr(coord::kQuotaZnode.size()));
      node.null_data = false;
    }
  }
  return Status::Ok();
}

std::string Image::QuotaUsage(std::string_view path) {
  std::size_t count = 0, bytes = 0;
  if (const ImportedZnode* const top = Find(path)) {
    count = 1;
    bytes = top->data.size();
    for (auto [at, last] = DescendantRange(znodes_, path); at != last; ++at, ++count) bytes += at->second.data.size();
  }
  return "count=" + std::to_string(count) + ",bytes=" + std::to_string(bytes);
}

std::vector<coord::OpenZnodeSession> Image::Sessions() const {
  std::vector<coord::OpenZnodeSession> sessions;
  sessions.reserve(session_timeouts_.size());
  for (const auto& [session, timeout_ms] : session_timeouts_) {
    const SessionId id(static_cast<std::uint64_t>(session));
    const std::uint64_t ttl_ms = std::max(timeout_ms, 0);
    sessions.push_back(
        {id, std::clamp(ttl_ms, coord::kSessionTtlMinMs, coord::kSessionTtlMaxMs), PasswordOf(id.value)});
  }
  return sessions;
}

}  // namespace quorate::server::zookeeper_file
