#include "cli/import/zookeeper/follower.h"

#include <algorithm>
#include <vector>

namespace quorate::cli::zookeeper {
namespace {

constexpr int kReadAtOnce = 64;  // their answers wait in the old server's heap

}  // namespace

Status Follower::Connect() {
  Result<std::unique_ptr<Client>> opened = Client::Open(source_);
  RETURN_IF_ERROR(opened.status());
  if (watches_) {
    const Result<Client::Reply> watch = (*opened)->AddWatch("/", true);
    RETURN_IF_ERROR(watch.status());
    watches_ = watch->code == Code::kOk;
    if (!watches_) return Connect();  // it hangs up after an operation that it does not know
  }
  client_ = *std::move(opened);
  round_.clear();
  next_.clear();
  unlisted_ = 0;
  Note("/", true);
  Note(std::string(coord::kConfigZnode), false);
  return Status::Ok();
}

Status Follower::Advance() {
  if (client_ == nullptr) return Connect();
  Status status = round_.empty() ? BeginRound() : ReadSome();
  seen_ = std::max(seen_, client_->seen());
  if (!status.ok()) client_.reset();
  return status;
}

void Follower::Note(const std::string& path, bool list) {
  if (!coord::IsValidPath(path)) return;
  bool& lists = next_[path];
  if (list && !std::exchange(lists, true)) ++unlisted_;
}

Status Follower::BeginRound() {
  (void)writer_.Flush();  // it keeps its failure
  const Result<std::vector<Client::Event>> events = client_->Events();
  RETURN_IF_ERROR(events.status());
  for (const Client::Event& event : *events) {
    if (!coord::IsValidPath(event.path)) continue;
    Note(event.path, false);
    Note(std::string(coord::ParentOf(event.path)), false);  // for its counters
  }
  round_.swap(next_);
  return Status::Ok();
}

Status Follower::ReadSome() {
  auto end = round_.begin();
  for (int count = 0; end != round_.end() && count < kReadAtOnce; ++end, ++count) {
    const auto& [path, list] = *end;
    client_->BeginRequest(Op::kGetData).Buffer(path).Bool(false);
    client_->BeginRequest(Op::kGetAcl).Buffer(path);
    if (list) client_->BeginRequest(Op::kGetChildren).Buffer(path).Bool(false);
  }
  for (auto at = round_.begin(); at != end; at = round_.erase(at)) {
    RETURN_IF_ERROR(ReceiveZnode(at->first));
    if (at->second) RETURN_IF_ERROR(ReceiveChildren(at->first));
  }
  return Status::Ok();
}

Status Follower::ReceiveZnode(const std::string& path) {
  const Result<Client::Reply> data = client_->Next();
  RETURN_IF_ERROR(data.status());
  const Result<Client::Reply> acl = client_->Next();
  RETURN_IF_ERROR(acl.status());
  if (data->code == Code::kNoAuth && !walked()) unreadable_.insert(path);
  if (data->code != Code::kOk || acl->code != Code::kOk) {
    writer_.Erase(path);
    return Status::Ok();
  }
  JuteReader data_in(data->body), acl_in(acl->body);
  coord::ImportedZnode node;
  node.path = path;
  ReadData(data_in, &node);
  node.stat = data_in.Stat();
  node.acl = ReadAcl(acl_in);
  if (!data_in.ok() || !acl_in.ok()) return client_->Garbled();
  // Clients are shown creations plus deletions, modulo 2^32.
  const auto doubled = static_cast<std::uint32_t>(std::int64_t{node.stat.cversion} + node.stat.children);
  node.stat.cversion = static_cast<std::int32_t>(doubled / 2);
  if (node.stat.ephemeral_owner != 0) node.lifetime = coord::Lifetime::kEphemeral;
  if (path == coord::kConfigZnode) config_ = node.data;
  writer_.Put(node);  // without its parent: the walk or an event comes to it again
  return Status::Ok();
}

Status Follower::ReceiveChildren(const std::string& path) {
  const Result<Client::Reply> listed = client_->Next();
  RETURN_IF_ERROR(listed.status());
  --unlisted_;
  if (listed->code != Code::kOk) return Status::Ok();
  JuteReader in(listed->body);
  for (const std::string_view name : in.Texts()) Note(coord::ChildOf(path, name), true);
  for (const std::string& child : writer_.ChildrenOf(path)) Note(child, false);  // it may have gone unseen
  return in.ok() ? Status::Ok() : client_->Garbled();
}

}  // namespace quorate::cli::zookeeper
