#include "import/zookeeper/ensemble_mirror.h"

#include <algorithm>
#include <vector>

namespace quorate::cli::zookeeper {
namespace {

constexpr int kReadBatchSize = 64;  // Limits the replies that are buffered in the source server's heap.

}  // namespace

Status EnsembleMirror::Connect() {
  ASSIGN_OR_RETURN(std::unique_ptr<Client> opened, Client::Open(source_));
  if (has_recursive_watch_) {
    ASSIGN_OR_RETURN(const Client::Reply watch, opened->AddWatch("/", true));
    has_recursive_watch_ = watch.code == Code::kOk;
    if (!has_recursive_watch_) return Connect();  // An old server closes the connection after an unknown opcode.
  }
  client_ = std::move(opened);
  round_.clear();
  next_round_.clear();
  pending_listings_ = 0;
  Enqueue("/", true);
  Enqueue(std::string(coord::kConfigZnode), false);
  return Status::Ok();
}

Status EnsembleMirror::Advance() {
  if (client_ == nullptr) return Connect();
  Status status = round_.empty() ? BeginRound() : ReadBatch();
  last_zxid_ = std::max(last_zxid_, client_->last_zxid());
  if (!status.ok()) client_.reset();
  return status;
}

void EnsembleMirror::Enqueue(const std::string& path, bool list_children) {
  if (!coord::IsValidPath(path)) return;
  bool& queued_list_children = next_round_[path];
  if (list_children && !std::exchange(queued_list_children, true)) ++pending_listings_;
}

Status EnsembleMirror::BeginRound() {
  (void)writer_.Flush();  // The writer keeps the error in status().
  ASSIGN_OR_RETURN(const std::vector<Client::Event> events, client_->PollEvents());
  for (const Client::Event& event : events) {
    if (!coord::IsValidPath(event.path)) continue;
    Enqueue(event.path, false);
    Enqueue(std::string(coord::ParentOf(event.path)), false);  // The parent's stat may have changed too.
  }
  round_.swap(next_round_);
  return Status::Ok();
}

Status EnsembleMirror::ReadBatch() {
  auto end = round_.begin();
  for (int count = 0; end != round_.end() && count < kReadBatchSize; ++end, ++count) {
    const auto& [path, list_children] = *end;
    client_->BeginRequest(Op::kGetData).Buffer(path).Bool(false);
    client_->BeginRequest(Op::kGetAcl).Buffer(path);
    if (list_children) client_->BeginRequest(Op::kGetChildren).Buffer(path).Bool(false);
  }
  for (auto at = round_.begin(); at != end; at = round_.erase(at)) {
    RETURN_IF_ERROR(ReceiveZnode(at->first));
    if (at->second) RETURN_IF_ERROR(ReceiveChildren(at->first));
  }
  return Status::Ok();
}

Status EnsembleMirror::ReceiveZnode(const std::string& path) {
  ASSIGN_OR_RETURN(const Client::Reply data, client_->NextReply());
  ASSIGN_OR_RETURN(const Client::Reply acl, client_->NextReply());
  if (data.code == Code::kNoAuth && !walk_complete()) unreadable_.insert(path);
  if (data.code != Code::kOk || acl.code != Code::kOk) {
    writer_.Erase(path);
    return Status::Ok();
  }
  JuteReader data_in(data.body), acl_in(acl.body);
  coord::ImportedZnode node;
  node.path = path;
  server::zookeeper_file::ReadData(data_in, &node);
  node.stat = data_in.Stat();
  node.acl = server::zookeeper_file::ReadAcl(acl_in);
  if (!data_in.ok() || !acl_in.ok()) return client_->MalformedReplyError();
  // The cversion that clients see counts creations plus deletions, modulo 2^32. The stored one counts only creations.
  const auto doubled = static_cast<std::uint32_t>(std::int64_t{node.stat.cversion} + node.stat.children);
  node.stat.cversion = static_cast<std::int32_t>(doubled / 2);
  if (node.stat.ephemeral_owner != 0) node.lifetime = coord::Lifetime::kEphemeral;
  if (path == coord::kConfigZnode) config_ = node.data;
  writer_.Put(node);  // If the parent is missing, the walk or an event returns to this znode later.
  return Status::Ok();
}

Status EnsembleMirror::ReceiveChildren(const std::string& path) {
  ASSIGN_OR_RETURN(const Client::Reply reply, client_->NextReply());
  --pending_listings_;
  if (reply.code != Code::kOk) return Status::Ok();
  JuteReader in(reply.body);
  for (const std::string_view name : in.Strings()) Enqueue(coord::ChildOf(path, name), true);
  for (const std::string& child : writer_.ChildrenOf(path)) Enqueue(child, false);  // Detects missed deletions.
  return in.ok() ? Status::Ok() : client_->MalformedReplyError();
}

}  // namespace quorate::cli::zookeeper
