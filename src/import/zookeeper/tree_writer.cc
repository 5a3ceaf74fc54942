#include "import/zookeeper/tree_writer.h"

#include <utility>

#include "client/error_reasons.h"
#include "client/retry.h"
#include "coord/znode/digest.h"
#include "toolkit/connection.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr std::string_view kImportMethod = "/quorate.v1.Znodes/Import";
constexpr std::size_t kBatchBytes = 256 << 10;  // A larger znode is sent in a batch of its own.
constexpr std::chrono::milliseconds kRetryDelay{50};

v1::ImportZnodesRequest::Znode ToProto(const coord::ImportedZnode& node) {
  v1::ImportZnodesRequest::Znode wire;
  wire.set_path(node.path);
  wire.set_data(node.data);
  wire.set_null_data(node.null_data);
  for (const coord::AclEntry& entry : node.acl) {
    auto& added = *wire.add_acl();
    added.set_permissions(entry.permissions);
    added.set_scheme(entry.id.scheme);
    added.set_id(entry.id.id);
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

// The built-in znodes cannot be erased, so overwrite whatever an earlier import left in them.
TreeWriter::TreeWriter(client::EtcdClient& cluster, std::chrono::duration<double> timeout)
    : cluster_(cluster), timeout_(timeout) {
  batch_.set_begins(true);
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
  const WrittenZnode desired{coord::DigestOf(node), node.lifetime == coord::Lifetime::kEphemeral};
  if (const auto written = written_.find(node.path); written != written_.end()) {
    if (written->second.digest == desired.digest) return true;
    if (desired.ephemeral && !written->second.ephemeral) Erase(node.path);  // An ephemeral cannot have children.
  }
  written_[node.path] = desired;
  v1::ImportZnodesRequest::Znode wire = ToProto(node);
  ReserveInBatch(wire.ByteSizeLong());
  *batch_.add_put() = std::move(wire);
  return true;
}

// A batch applies its erases before its puts. Callers pass parents first, so the batch has no put below `path`.
void TreeWriter::Erase(const std::string& path) {
  if (coord::IsBuiltIn(path) || written_.erase(path) == 0) return;
  const auto [first, last] = DescendantRange(written_, path);
  written_.erase(first, last);
  ReserveInBatch(path.size());
  batch_.add_erase(path);
}

std::vector<std::string> TreeWriter::ChildrenOf(std::string_view path) const {
  std::vector<std::string> children;
  for (auto [at, last] = DescendantRange(written_, path); at != last; ++at) {
    if (coord::ParentOf(at->first) == path) children.push_back(at->first);
  }
  return children;
}

void TreeWriter::ReserveInBatch(std::size_t bytes) {
  if (batch_bytes_ + bytes > kBatchBytes) status_ = Flush();
  batch_bytes_ += bytes;
  ++changes_;
}

Status TreeWriter::Flush() {
  v1::ImportZnodesResponse response;
  if (status_.ok() && batch_bytes_ != 0) {
    status_ = Send(batch_, &response);
    if (!status_.ok() && batch_bytes_ > kBatchBytes && batch_.put_size() == 1) {
      status_ = client::Annotate("", status_,
                                 " (" + batch_.put(0).path() + " needs --max-request-bytes above " +
                                     std::to_string(batch_.ByteSizeLong()) + ")");
    }
  }
  batch_.Clear();
  batch_bytes_ = 0;
  return status_;
}

Status TreeWriter::Verify() {
  RETURN_IF_ERROR(Flush());
  std::uint64_t digest = 0;
  for (const auto& [path, written] : written_) digest += written.digest;
  v1::ImportZnodesResponse response;
  status_ = Send({}, &response);
  if (status_.ok() && response.digest() != digest) {
    status_ = Status::DataLoss(
        "the cluster's tree differs from what was sent: is another import running? Start the import again");
  }
  return status_;
}

Status TreeWriter::Finish(const Image& image, Revision zxid) {
  RETURN_IF_ERROR(Flush());
  std::vector<std::string> deleted_paths;
  for (const auto& [path, written] : written_) {
    if (!image.znodes().contains(path)) deleted_paths.push_back(path);
  }
  for (const std::string& path : deleted_paths) Erase(path);
  for (const auto& [path, node] : image.znodes()) {
    if (!Put(node)) return Status::DataLoss("the files have no parent for znode " + path);
    RETURN_IF_ERROR(status_);
  }
  RETURN_IF_ERROR(Verify());
  return CommitImport(image, zxid);
}

Status TreeWriter::CommitImport(const Image& image, Revision zxid) {
  v1::ImportZnodesRequest request;
  request.set_ends_at(zxid);
  for (const coord::OpenZnodeSession& session : image.Sessions()) {
    auto& added = *request.add_sessions();
    added.set_id(session.id.value);
    added.set_timeout_ms(session.ttl_ms);
    added.set_password(session.password);
  }
  v1::ImportZnodesResponse response;
  const Status status = Send(request, &response);
  if (status.ok()) return Status::Ok();
  if (status.code() != StatusCode::kFailedPrecondition) {
    return client::Annotate("", status,
                            "; the import may have completed: check whether the cluster opens its ZooKeeper port");
  }
  // A retry of a successful commit is also refused. The cluster's revision shows whether the commit took effect.
  etcdserverpb::RangeRequest probe;
  probe.set_key("/");
  return RetryUntilTimeout([&] {
    const auto read = cluster_.Range(probe);
    return read.ok() && read->header().revision() < zxid ? status : read.status();
  });
}

Status TreeWriter::Send(const v1::ImportZnodesRequest& batch, v1::ImportZnodesResponse* response) {
  const auto call = [&] { return cluster_.Invoke(kImportMethod, batch, response, client::EtcdClient::Effect::kRead); };
  // If no server answers the first batch, the address is probably wrong, so do not retry.
  if (Status first = call(); first.ok() || (batch.begins() && IsNobodyThere(first))) return first;
  return RetryUntilTimeout(call);
}

Status TreeWriter::RetryUntilTimeout(const std::function<Status()>& call) const {
  return client::Retry({.pause = kRetryDelay, .timeout = timeout_}).Until(call, [](const Status& status) {
    return status.code() != StatusCode::kUnavailable && status.code() != StatusCode::kDeadlineExceeded;
  });
}

}  // namespace quorate::cli::zookeeper
