#include "server/console/znode_routes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/hex.h"
#include "coord/znode/czxid_check.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "frontend/consul/input.h"
#include "frontend/consul/output.h"
#include "frontend/zookeeper/identity.h"
#include "net/http/host_header.h"
#include "requests/usage_table.h"

namespace quorate::server::console {
namespace {

using coord::AclEntry;
using coord::ZnodeCode;
using frontend::consul::Output;

constexpr std::size_t kPagePathsMax = 1'000, kPagePathBytesMax = 1 << 20, kSessionsListedMax = 100;
// Finding the next znode of a scan may visit every ancestor, so a scan descends only this far.
constexpr std::ptrdiff_t kScanDepthMax = 256;
constexpr std::uint64_t kWriteSessionTtlMs = 10'000;

Status ZnodeError(ZnodeCode code) {
  switch (code) {
    case ZnodeCode::kNoAuth:
      return {StatusCode::kPermissionDenied, "the znode's ACL does not permit this, or a lock guards the znode"};
    case ZnodeCode::kBadVersion:
      return {StatusCode::kAborted, "someone else has changed or deleted the znode since it was read"};
    case ZnodeCode::kNodeExists:
      return {StatusCode::kAborted, "the znode exists already"};
    case ZnodeCode::kNoNode:
      return {StatusCode::kNotFound, "the znode or its parent does not exist"};
    case ZnodeCode::kNotEmpty:
      return Status::FailedPrecondition("the znode has children");
    case ZnodeCode::kNoChildrenForEphemerals:
      return Status::FailedPrecondition("an ephemeral znode cannot have children");
    case ZnodeCode::kQuotaExceeded:
      return {StatusCode::kResourceExhausted, "a ZooKeeper quota would be exceeded"};
    default:
      return Status::InvalidArgument("ZooKeeper error " + std::to_string(static_cast<int>(code)));
  }
}

class ZnodeCall : public std::enable_shared_from_this<ZnodeCall> {
 public:
  ZnodeCall(ZnodeSource source, JsonCallback done) : source_(std::move(source)), done_(std::move(done)) {}

  void Start(const DataRequest& request) {
    if (const Status parsed = Parse(request); !parsed.ok()) return done_(parsed);
    const std::string& route = request.route;
    if (route == "znodes/list") return Read(&ZnodeCall::List);
    if (route == "znodes/get") return Read(&ZnodeCall::Get);
    if (route == "znodes/sessions") return Read(&ZnodeCall::Sessions);
    if (route == "znodes/create") return Write(coord::ZnodeOp::Type::kCreate);
    if (route == "znodes/set") return Write(coord::ZnodeOp::Type::kSetData);
    if (route == "znodes/delete") return Write(coord::ZnodeOp::Type::kDelete);
    done_(Status(StatusCode::kNotFound, "the console has no such route"));
  }

 private:
  using ReadMethod = Result<std::string> (ZnodeCall::*)(const coord::ZnodeFeed&) const;

  Status Parse(const DataRequest& request) {
    frontend::consul::Input in(request.body);
    path_ = in["path"] ? in["path"].Text() : "/";
    after_ = in["after"].Text();
    data_ = in["data"].Base64();
    recursive_ = in["recursive"].Bool();
    limit_ = std::clamp<std::uint64_t>(in["limit"].Unsigned(), 1, kPagePathsMax);
    const std::string mzxid = in["mzxid"].Text(), digest = in["digest"].Text();
    RETURN_IF_ERROR(in.status(""));
    expected_mzxid_ = mzxid;
    if (!coord::IsValidPath(path_)) return Status::InvalidArgument("this is not a valid path of a znode");
    if (path_.size() + data_.size() > source_.options.request_bytes_max)
      return Status::InvalidArgument("the znode is larger than jute.maxbuffer allows");

    frontend::zookeeper::Identity identity(source_.options);
    identity.Add({"ip", net::HostWithoutPort(request.peer)});
    if (!digest.empty() && !identity.Authenticate("digest", digest))
      return {StatusCode::kUnauthenticated, "ZooKeeper's digest authentication failed"};
    if (!request.root && !identity.HasRequiredScheme())
      return {StatusCode::kUnauthenticated, "ZooKeeper's clients must authenticate here: log in as root of the space"};
    caller_ = identity.caller();
    origin_ = {request.user.empty() ? identity.name().substr(0, requests::kKeyBytesMax) : request.user, request.peer};
    caller_.super = caller_.super || request.root;
    return Status::Ok();
  }

  static Status ReplicaMoved() { return Status::Unavailable("the space's replica has moved: try again"); }
  bool Allows(const coord::ZnodeTree& tree, const std::optional<coord::Znode>& node, std::uint32_t permission) const {
    return node && tree.AclOf(*node)->Allows(caller_, permission);
  }

  // ---- Reads

  void Read(ReadMethod method) {
    source_.backend->ReadBarrier({}, [self = shared_from_this(), method](const Status& barrier) {
      if (!barrier.ok()) return self->done_(barrier);
      self->ReadBetweenCommands(method);
    });
  }

  void ReadBetweenCommands(ReadMethod method) {
    const coord::ZnodeFeed* feed = source_.feed();
    if (feed != nullptr && feed->is_applying_long_command()) {
      feed->AfterLongCommand([self = shared_from_this(), method] { self->ReadBetweenCommands(method); });
      return;
    }
    done_(feed == nullptr ? ReplicaMoved() : (this->*method)(*feed));
  }

  // Returns the first child of `parent` whose name is greater than `name`, if the caller may list the children.
  std::optional<std::string> ChildAfter(const coord::ZnodeTree& tree, std::string_view parent,
                                        std::string_view name) const {
    const coord::ZnodeTree::Children& children = tree.ChildrenOf(parent);
    const auto child = children.upper_bound(name);
    if (child == children.end() || !Allows(tree, tree.Find(parent), AclEntry::kRead)) return std::nullopt;
    return coord::ChildOf(parent, child->name());
  }

  // Returns the znode below path_ that follows `path` in depth-first order.
  std::optional<std::string> Next(const coord::ZnodeTree& tree, std::string_view path) const {
    std::optional<std::string> next;
    if (path == path_ || (recursive_ && std::ranges::count(path, '/') < kScanDepthMax))
      next = ChildAfter(tree, path, "");
    for (; !next && path != path_; path = coord::ParentOf(path)) {
      next = ChildAfter(tree, coord::ParentOf(path), coord::BaseNameOf(path));
    }
    return next;
  }

  Result<std::string> List(const coord::ZnodeFeed& feed) const {
    const coord::ZnodeTree& tree = feed.tree();
    const std::optional<coord::Znode> parent = tree.Find(path_);
    if (!parent && path_ != "/") return ZnodeError(ZnodeCode::kNoNode);
    if (parent && !Allows(tree, parent, AclEntry::kRead)) return ZnodeError(ZnodeCode::kNoAuth);
    const bool is_below = coord::IsValidPath(after_) && after_.starts_with(coord::ChildOf(path_, ""));
    const auto depth_max = std::max(kScanDepthMax, std::ranges::count(path_, '/') + 1);
    if (!after_.empty() && (!is_below || std::ranges::count(after_, '/') > depth_max))
      return Status::InvalidArgument("`after` is not a position below `path`");
    Output out;
    out.Object().Array("znodes");
    std::optional<std::string> path = Next(tree, after_.empty() ? path_ : after_);
    for (std::size_t count = 0, bytes = 0; path && count < limit_ && bytes < kPagePathBytesMax; ++count) {
      out.Object().Text("path", *path).Number("children", tree.ChildrenOf(*path).size());
      const std::optional<coord::Znode> node = tree.Find(*path);
      if (node && Allows(tree, node, AclEntry::kRead)) out.Number("bytes", node->data.size());
      out.End();
      bytes += path->size();
      path = Next(tree, *path);
    }
    return out.End().Bool("more", path.has_value()).Take();
  }

  // Ids are strings, because JavaScript's numbers have only 53 bits.
  Result<std::string> Get(const coord::ZnodeFeed& feed) const {
    const coord::ZnodeTree& tree = feed.tree();
    const std::optional<coord::Znode> node = tree.Find(path_);
    if (!node) return std::string("null");
    if (!Allows(tree, node, AclEntry::kRead)) return ZnodeError(ZnodeCode::kNoAuth);
    const coord::ZnodeStat stat = tree.StatOf(path_, *node);
    Output out;
    out.Object().Base64("data", node->data).Text("mzxid", std::to_string(stat.mzxid));
    out.Signed("version", stat.version).Signed("mtime", stat.mtime).Signed("children", stat.children);
    if (node->lifetime == coord::Lifetime::kEphemeral) out.Text("session", Hex(stat.ephemeral_owner));
    out.Array("acl");
    for (const AclEntry& entry : tree.AclOf(*node)->entries()) {
      const std::string& id = entry.id.id;  // The id of a digest ends with the hash of the password.
      out.Object().Text("scheme", entry.id.scheme).Number("permissions", entry.permissions);
      out.Text("id", entry.id.scheme == "digest" ? id.substr(0, id.find(':')) : id).End();
    }
    return out.Take();
  }

  Result<std::string> Sessions(const coord::ZnodeFeed& feed) const {  // NOLINT(*-to-static): it is a ReadMethod.
    const coord::ZnodeTree::Passwords& sessions = feed.tree().sessions();
    Output out;
    out.Object().Number("count", sessions.size()).Array("sessions");
    std::size_t count = 0;
    for (auto at = sessions.begin(); at != sessions.end() && count < kSessionsListedMax; ++at, ++count) {
      out.Object().Text("id", Hex(at->first.value)).Number("timeout_ms", feed.TimeoutMs(at->first).value_or(0)).End();
    }
    return out.Take();
  }

  // ---- Writes

  void Write(coord::ZnodeOp::Type type) {
    session_ = SessionId(source_.random.Next() >> 8 | 1);
    // No client may resume the session, so its password is random, and is forgotten at once.
    const std::string password = Hex(source_.random.Next()) + Hex(source_.random.Next());
    Propose({{}, coord::OpenZnodeSession{session_, kWriteSessionTtlMs, password}},
            [this, type](const Result<coord::CommandOutcome>& opened) {
              if (!opened.ok()) return done_(opened.status());
              const Result<std::vector<coord::ZnodeOp>> ops = MakeOps(type);
              if (ops.ok()) {
                ProposeWrite(*ops);
              } else {
                CloseSession(ops.status());
              }
            });
  }

  // A version starts at zero again when a znode is deleted and recreated, so the caller names the state that it has
  // seen by its mzxid. The czxid and the version then protect the write until it is applied.
  Result<std::vector<coord::ZnodeOp>> MakeOps(coord::ZnodeOp::Type type) const {
    const coord::ZnodeFeed* feed = source_.feed();
    if (feed == nullptr) return ReplicaMoved();
    const coord::ZnodeTree& tree = feed->tree();
    coord::ZnodeOp op{.type = type, .path = path_, .data = data_};
    if (type == coord::ZnodeOp::Type::kCreate) {
      const std::optional<coord::Znode> parent = tree.Find(coord::ParentOf(path_));
      if (!parent) return ZnodeError(ZnodeCode::kNoNode);
      op.acl = tree.AclOf(*parent)->entries();  // A new znode is as protected as its parent.
      return std::vector{op};
    }
    const std::optional<coord::Znode> node = tree.Find(path_);
    if (!node || std::to_string(node->mzxid) != expected_mzxid_) return ZnodeError(ZnodeCode::kBadVersion);
    op.version = node->version;
    return std::vector<coord::ZnodeOp>{{.path = coord::CzxidCheckPath(path_, node->czxid)}, op};
  }

  void ProposeWrite(const std::vector<coord::ZnodeOp>& ops) {
    coord::Command command{{}, coord::WriteZnodes{ops, caller_, source_.options.enforce_quotas}};
    command.envelope.session = session_;
    command.envelope.sequence = ++sequence_;
    command.envelope.origin = origin_;
    Propose(std::move(command), [this, ops](const Result<coord::CommandOutcome>& outcome) {
      if (!outcome.ok()) return CloseSession(outcome.status());
      const auto& [results, code] = std::get<coord::ZnodesWritten>(outcome->body);
      const bool lacks_czxid_check = ops.size() > 1 && results.empty() && code == ZnodeCode::kNoNode;
      if (lacks_czxid_check) {
        ProposeWrite({ops.back()});
      } else {
        CloseSession(code == ZnodeCode::kOk ? Status::Ok() : ZnodeError(code));
      }
    });
  }

  // If the session cannot be closed, it expires.
  void CloseSession(const Status& result) {
    Propose({{}, coord::CloseSessionRequest{session_}}, [](const auto&) {});
    result.ok() ? done_(std::string("{}")) : done_(result);
  }

  // Reports a refused command like a failed proposal.
  void Propose(coord::Command command, std::function<void(const Result<coord::CommandOutcome>&)> then) {
    source_.backend->Propose(
        {.who = coord::ServerIdentity()}, std::move(command),
        [self = shared_from_this(), then = std::move(then)](const Result<coord::CommandOutcome>& outcome) {
          outcome.ok() && !outcome->status.ok() ? then(outcome->status) : then(outcome);
        });
  }

  const ZnodeSource source_;
  const JsonCallback done_;
  coord::ZnodeCaller caller_;
  coord::Origin origin_;
  std::string path_, after_, data_, expected_mzxid_;
  std::uint64_t limit_ = 0;
  bool recursive_ = false;
  SessionId session_;
  std::uint64_t sequence_ = 0;
};

}  // namespace

void ServeZnodeRoute(ZnodeSource source, const DataRequest& request, JsonCallback done) {
  std::make_shared<ZnodeCall>(std::move(source), std::move(done))->Start(request);
}

}  // namespace quorate::server::console
