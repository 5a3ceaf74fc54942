#include "cli/import/zookeeper/copy.h"

#include <thread>
#include <utility>

#include "cli/common/connection.h"
#include "coord/znode/digest.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr std::string_view kImportMethod = "/quorate.v1.Znodes/Import";
constexpr std::size_t kStepBytes = 256 << 10;  // a larger znode has a step to itself
constexpr std::chrono::milliseconds kResendAfter{50};

v1::ImportZnodesRequest::Znode WireOf(const coord::ImportedZnode& node) {
  v1::ImportZnodesRequest::Znode wire;
  wire.set_path(node.path);
  wire.set_data(node.data);
  wire.set_null_data(node.null_data);
  for (const coord::AclEntry& entry : node.acl) {
    auto& added = *wire.add_acl();
    added.set_permissions(entry.permissions);
    added.set_scheme(entry.who.scheme);
    added.set_id(entry.who.id);
  }
  wire.set_lifetime(static_cast<v1::ImportZnodesRequest::Lifetime>(node.lifetime));
  wire.set_ttl_ms(node.ttl_ms);
  wire.set_ephemeral_owner(node.stat.ephemeral_owner);
  wire.set_czxid(node.stat.czxid);
  wire.set_mzxid(node.stat.mzxid);
  wire.set_pzxid(node.stat.pzxid);
  wire.set_ctime(node.stat.ctime);
  wire.set_mtime(node.stat.mtime);
  wire.set_version(node.stat.version);
  wire.set_aversion(node.stat.aversion);
  wire.set_children_created(node.stat.cversion);
  return wire;
}

}  // namespace

// The znodes that nobody erases may be as an earlier import left them.
TreeWriter::TreeWriter(client::EtcdClient& cluster, std::chrono::duration<double> timeout)
    : cluster_(cluster), timeout_(timeout) {
  step_.set_begins(true);
  for (const std::string_view path :
       {std::string_view("/"), coord::kSystemZnode, coord::kQuotaZnode, coord::kConfigZnode}) {
    coord::ImportedZnode node;
    node.path = path;
    if (path == coord::kConfigZnode) node.acl = {{coord::AclEntry::kRead, {"world", "anyone"}}};
    Put(node);
  }
}

bool TreeWriter::Put(const coord::ImportedZnode& node) {
  const auto parent = written_.find(coord::ParentOf(node.path));
  if (node.path != "/" && (parent == written_.end() || parent->second.ephemeral)) return false;
  const WrittenZnode wanted{coord::DigestOf(node), node.lifetime == coord::Lifetime::kEphemeral};
  if (const auto written = written_.find(node.path); written != written_.end()) {
    if (written->second.digest == wanted.digest) return true;
    if (wanted.ephemeral && !written->second.ephemeral) Erase(node.path);  // it may have had children
  }
  written_[node.path] = wanted;
  v1::ImportZnodesRequest::Znode wire = WireOf(node);
  ReserveInBatch(wire.ByteSizeLong());
  *step_.add_put() = std::move(wire);
  return true;
}

// A step erases before it puts. Callers go from parents to children, so nothing below `path` waits in it.
void TreeWriter::Erase(const std::string& path) {
  if (coord::IsBuiltIn(path) || written_.erase(path) == 0) return;
  const auto [first, last] = Below(written_, path);
  written_.erase(first, last);
  ReserveInBatch(path.size());
  step_.add_erase(path);
}

std::vector<std::string> TreeWriter::ChildrenOf(std::string_view path) const {
  std::vector<std::string> children;
  for (auto [at, last] = Below(written_, path); at != last; ++at) {
    if (coord::ParentOf(at->first) == path) children.push_back(at->first);
  }
  return children;
}

void TreeWriter::ReserveInBatch(std::size_t bytes) {
  if (step_bytes_ + bytes > kStepBytes) status_ = Flush();
  step_bytes_ += bytes;
  ++changes_;
}

Status TreeWriter::Flush() {
  v1::ImportZnodesResponse response;
  if (status_.ok() && step_bytes_ != 0) {
    status_ = Send(step_, &response);
    if (!status_.ok() && step_bytes_ > kStepBytes && step_.put_size() == 1) {
      status_ = {status_.code(), status_.message() + " (" + step_.put(0).path() + " needs --max-request-bytes above " +
                                     std::to_string(step_.ByteSizeLong()) + ")"};
    }
  }
  step_.Clear();
  step_bytes_ = 0;
  return status_;
}

Status TreeWriter::Check() {
  RETURN_IF_ERROR(Flush());
  std::uint64_t digest = 0;
  for (const auto& [path, written] : written_) digest += written.digest;
  v1::ImportZnodesResponse response;
  status_ = Send({}, &response);
  if (status_.ok() && response.digest() != digest) {
    status_ = Status::DataLoss("the cluster's tree differs from what was sent: is another import running? Begin again");
  }
  return status_;
}

Status TreeWriter::Finish(const Image& image, Revision zxid) {
  RETURN_IF_ERROR(Flush());
  std::vector<std::string> gone;
  for (const auto& [path, written] : written_) {
    if (!image.znodes().contains(path)) gone.push_back(path);
  }
  for (const std::string& path : gone) Erase(path);
  for (const auto& [path, node] : image.znodes()) {
    if (!Put(node)) return Status::DataLoss("the files have no parent for znode " + path);
    RETURN_IF_ERROR(status_);
  }
  RETURN_IF_ERROR(Check());
  return End(image, zxid);
}

Status TreeWriter::End(const Image& image, Revision zxid) {
  v1::ImportZnodesRequest last;
  last.set_ends_at(zxid);
  for (const coord::OpenZnodeSession& session : image.Sessions()) {
    auto& added = *last.add_sessions();
    added.set_id(session.id.value);
    added.set_timeout_ms(session.ttl_ms);
    added.set_password(session.password);
  }
  v1::ImportZnodesResponse response;
  const Status ended = Send(last, &response);
  if (ended.ok()) return Status::Ok();
  if (ended.code() != StatusCode::kFailedPrecondition) {
    return {ended.code(), ended.message() + "; the import may have ended: see whether the new port opens"};
  }
  // So it is refused when it was sent twice.
  etcdserverpb::RangeRequest any;
  any.set_key("/");
  return Insist([&] {
    const auto read = cluster_.Range(any);
    return read.ok() && read->header().revision() < zxid ? ended : read.status();
  });
}

Status TreeWriter::Send(const v1::ImportZnodesRequest& step, v1::ImportZnodesResponse* response) {
  const auto call = [&] { return cluster_.Invoke(kImportMethod, step, response, client::EtcdClient::Effect::kRead); };
  if (Status first = call(); first.ok() || (step.begins() && IsNobodyThere(first))) return first;  // mistyped
  return Insist(call);
}

Status TreeWriter::Insist(const std::function<Status()>& call) const {
  for (const auto since = std::chrono::steady_clock::now();; std::this_thread::sleep_for(kResendAfter)) {
    Status status = call();
    const bool away = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
    if (!away || std::chrono::steady_clock::now() - since > timeout_) return status;
  }
}

}  // namespace quorate::cli::zookeeper
