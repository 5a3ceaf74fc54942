#include "sim/checkers/znode_model.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "base/time_units.h"
#include "sim/core/scheduler.h"

namespace quorate::sim::zookeeper {
namespace {

constexpr std::size_t kSuffixDigits = 10;
constexpr std::uint64_t kSequencesPerConnection = std::uint64_t{1} << 32;

std::string ParentPath(const std::string& path) {
  return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1));
}

bool NeedsQuota(const coord::ZnodeOp& op) {
  return op.type == coord::ZnodeOp::Type::kCreate || !op.data.empty();
}

}  // namespace

// The root starts with the children and Stat that a new ZooKeeper server shows.
ZnodeModel::ZnodeModel(Model& model) : model_(model) {
  Node root;
  root.children = {"zookeeper"};
  root.stat = {.cversion = -1, .children = 1};
  versions_["/"][0] = root;
}

const ZnodeModel::Node* ZnodeModel::At(const std::string& path, Revision zxid) const {
  const auto found = versions_.find(path);
  if (found == versions_.end()) return nullptr;
  const auto later = found->second.upper_bound(zxid);
  if (later == found->second.begin()) return nullptr;
  const std::optional<Node>& node = std::prev(later)->second;
  return node ? &*node : nullptr;
}

std::vector<std::string> ZnodeModel::EphemeralsOf(SessionId session, Revision zxid) const {
  std::vector<std::string> paths;
  for (const auto& [path, versions] : versions_) {
    const Node* node = At(path, zxid);
    if (node != nullptr && std::cmp_equal(node->stat.ephemeral_owner, session.value)) paths.push_back(path);
  }
  return paths;
}

std::vector<Event> ZnodeModel::EventsIn(Revision after, Revision until) const {
  std::vector<Event> events;
  for (auto at = events_.upper_bound(after); at != events_.end() && at->first <= until; ++at) {
    events.push_back(at->second);
  }
  return events;
}

// ---- Commands

Result<coord::ZnodesWritten> ZnodeModel::Run(const coord::WriteZnodes& write) {
  Write& record = writes_.at(model_.envelope_.session).emplace_back();
  record.ops = write.ops;
  record.before = record.after = model_.revision();
  if (!model_.short_of_room_.empty() && std::ranges::any_of(write.ops, NeedsQuota)) {
    record.written.code = coord::ZnodeCode::kQuotaExceeded;
    return Status(StatusCode::kResourceExhausted, "");
  }
  for (const coord::ZnodeOp& op : write.ops) {
    coord::ZnodeResult result;
    record.written.code = Perform(op, &result);
    if (record.written.code != coord::ZnodeCode::kOk) break;
    record.written.results.push_back(result);
  }
  record.written.code == coord::ZnodeCode::kOk ? Commit() : Undo();
  record.after = model_.revision();
  return record.written;
}

Result<coord::ZnodeSessionAttached> ZnodeModel::Run(const coord::OpenZnodeSession& open) {
  const coord::CommandOutcome opened = model_.Run(coord::OpenSessionRequest{open.id, open.ttl_ms});
  if (!opened.status.ok()) return opened.status;
  writes_.try_emplace(open.id);
  return coord::ZnodeSessionAttached{};
}

Result<coord::ZnodeSessionAttached> ZnodeModel::Run(const coord::AttachZnodeSession& attach) {
  Model::Lease* session = model_.FindSession(attach.id);
  if (session == nullptr) return Status::NotFound("");
  session->ttl_ms = attach.ttl_ms;
  session->last_sequence += kSequencesPerConnection;
  model_.Prolong(static_cast<std::int64_t>(attach.id.value));
  return coord::ZnodeSessionAttached{session->last_sequence};
}

Result<coord::ZnodesChanged> ZnodeModel::Run(const coord::ReapZnodes& reap) {
  coord::ZnodesChanged reaped;
  for (const std::string& path : reap.paths) {
    const Node* node = At(path, next_zxid());
    if (node == nullptr || !node->children.empty()) continue;
    const bool emptied = node->lifetime == coord::Lifetime::kContainer && node->children_created > 0;
    const bool expired =
        node->lifetime == coord::Lifetime::kTtl && model_.time_ns() / kMillisecond - node->written_ms > node->ttl_ms;
    if (!emptied && !expired) continue;
    Remove(path);
    ++reaped.count;
  }
  Commit();
  return reaped;
}

void ZnodeModel::AfterCommand(const coord::CommandBody& body) {
  if (const auto* close = std::get_if<coord::CloseSessionRequest>(&body)) RemoveEphemeralsIfEnded(close->id);
  if (const auto* expire = std::get_if<coord::ExpireRequest>(&body)) {
    for (const std::int64_t id : expire->leases) RemoveEphemeralsIfEnded(SessionId(static_cast<std::uint64_t>(id)));
  }
}

void ZnodeModel::RemoveEphemeralsIfEnded(SessionId session) {
  if (!WasOpened(session) || model_.FindSession(session) != nullptr) return;
  for (const std::string& path : EphemeralsOf(session, next_zxid())) Remove(path);
  Commit();
}

// ---- Operations

coord::ZnodeCode ZnodeModel::Perform(const coord::ZnodeOp& op, coord::ZnodeResult* result) {
  using Type = coord::ZnodeOp::Type;
  if (op.type == Type::kCreate) return Create(op, result);
  const Node* node = At(op.path, next_zxid());
  if (node == nullptr) return coord::ZnodeCode::kNoNode;
  if (op.version != coord::kAnyVersion && op.version != node->stat.version) return coord::ZnodeCode::kBadVersion;
  if (op.type == Type::kDelete) {
    if (!node->children.empty()) return coord::ZnodeCode::kNotEmpty;
    Remove(op.path);
  } else if (op.type == Type::kSetData) {
    Node& changed = MutableNode(op.path);
    SetData(&changed, op.data);
    ++changed.stat.version;
    result->stat = changed.stat;
    events_.emplace(next_zxid(), Event(EventType::kDataChanged, op.path));
  }
  return coord::ZnodeCode::kOk;
}

coord::ZnodeCode ZnodeModel::Create(const coord::ZnodeOp& op, coord::ZnodeResult* result) {
  const Node* parent = At(ParentPath(op.path), next_zxid());
  if (parent == nullptr) return coord::ZnodeCode::kNoNode;
  if (parent->lifetime == coord::Lifetime::kEphemeral) return coord::ZnodeCode::kNoChildrenForEphemerals;
  std::string path = op.path;
  const std::string number = std::to_string(parent->children_created);
  if (op.sequential) path.append(kSuffixDigits - number.size(), '0').append(number);
  if (At(path, next_zxid()) != nullptr) return coord::ZnodeCode::kNodeExists;
  Node node;
  SetData(&node, op.data);
  node.lifetime = op.lifetime;
  node.ttl_ms = op.limit;
  node.stat.czxid = node.stat.pzxid = next_zxid();
  node.stat.ctime = node.stat.mtime;
  if (op.lifetime == coord::Lifetime::kEphemeral) {
    node.stat.ephemeral_owner = static_cast<std::int64_t>(model_.envelope_.session.value);
  }
  *result = {path, node.stat};
  versions_[path][next_zxid()] = node;
  events_.emplace(next_zxid(), Event(EventType::kCreated, path));
  UpdateParent(path, true);
  return coord::ZnodeCode::kOk;
}

void ZnodeModel::Remove(const std::string& path) {
  versions_[path][next_zxid()].reset();
  events_.emplace(next_zxid(), Event(EventType::kDeleted, path));
  UpdateParent(path, false);
}

void ZnodeModel::SetData(Node* node, const std::string& data) const {
  node->data = data;
  node->written_ms = model_.time_ns() / kMillisecond;
  node->stat.data_length = static_cast<std::int32_t>(data.size());
  node->stat.mzxid = next_zxid();
  node->stat.mtime = model_.envelope_.wall_time_ns / static_cast<std::int64_t>(kMillisecond);
}

void ZnodeModel::UpdateParent(const std::string& path, bool added) {
  Node& parent = MutableNode(ParentPath(path));
  const std::string name = path.substr(path.rfind('/') + 1);
  if (added) {
    parent.children.insert(name);
    ++parent.children_created;
  } else {
    parent.children.erase(name);
  }
  parent.stat.children = static_cast<std::int32_t>(parent.children.size());
  ++parent.stat.cversion;
  parent.stat.pzxid = next_zxid();
  events_.emplace(next_zxid(), Event(EventType::kChildrenChanged, ParentPath(path)));
}

ZnodeModel::Node& ZnodeModel::MutableNode(const std::string& path) {
  Node node = *At(path, next_zxid());
  return versions_[path][next_zxid()].emplace(std::move(node));
}

void ZnodeModel::Commit() {
  if (events_.contains(next_zxid())) ++model_.revision_;
}

// Every change has an event, so the events name all znodes to revert.
void ZnodeModel::Undo() {
  for (const auto& [type, path] : EventsIn(model_.revision(), next_zxid())) versions_[path].erase(next_zxid());
  events_.erase(next_zxid());
}

}  // namespace quorate::sim::zookeeper
