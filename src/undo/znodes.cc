// The DataModel of znodes. Its requests are pipelined, and a session applies them in order.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "base/quantities.h"
#include "coord/znode/czxid_check.h"
#include "coord/znode/paths.h"
#include "coord/znode/tree.h"
#include "frontend/zookeeper/special_paths.h"
#include "toolkit/zookeeper/client.h"
#include "undo/data_models.h"

namespace quorate::cli::undo {
namespace {

using zookeeper::Client;
using zookeeper::Code;
using zookeeper::JuteReader;
using zookeeper::JuteWriter;
using zookeeper::Op;

constexpr std::size_t kZnodesPerRound = 128;

// The server hides the hash in a digest's id from a client that may not change the ACL.
std::string EncodeAcl(coord::Acl acl, bool hides_hashes = false) {
  for (coord::AclEntry& entry : acl) {
    if (hides_hashes && entry.id.scheme == "digest") entry.id.id = entry.id.id.substr(0, entry.id.id.find(':')) + ":x";
  }
  std::string encoded;
  JuteWriter(&encoded).Acl(acl);
  return encoded;
}

Status StatusOfWrite(Code code) {
  if (code == Code::kOk) return Status::Ok();
  if (code == Code::kNodeExists || code == Code::kBadVersion) return ChangedSincePlan();
  if (code == Code::kNoNode) return Status::NotFound("it or its parent does not exist");
  if (code == Code::kNotEmpty) return Status::FailedPrecondition("it has children that stay");
  if (code == Code::kNoAuth)
    return {StatusCode::kPermissionDenied,
            "an ACL or a guard forbids it: use --fence, or the super user in --zookeeper-user"};
  if (code == Code::kQuotaExceeded) return Status::ResourceExhausted("a quota would be exceeded");
  return Status::InvalidArgument("ZooKeeper error " + std::to_string(static_cast<int>(code)));
}

class Znodes final : public DataModel {
 public:
  Znodes(const Options& options, std::unique_ptr<Client> client, std::string user, const coord::ZnodeTree* backup)
      : options_(options), client_(std::move(client)), user_(std::move(user)), backup_(backup) {}

  // The sync also makes the session's later reads current.
  Result<std::string> ReadSpaceId() override {
    client_->BeginRequest(Op::kSync).Buffer(frontend::zookeeper::kSpaceIdPath);
    ASSIGN_OR_RETURN(const Client::Reply reply, client_->NextReply());
    const std::string_view path = JuteReader(reply.body).String();
    return std::string(path.substr(std::min(path.size(), frontend::zookeeper::kSpaceIdPath.size())));
  }

  Status Compare(Plan* plan) override {
    stack_.push_back({"/"});
    while (!stack_.empty()) RETURN_IF_ERROR(VisitNext(plan));
    if (plan->count(Decision::kRestore) != 0)
      plan->Warn("A restored znode has new zxids and times. Its versions and its sequence counter restart at 0.");
    return Status::Ok();
  }

  Result<std::vector<Status>> Write(std::span<const Step> steps) override {
    RETURN_IF_ERROR(DetectCzxidCheck());
    std::vector<Status> results(steps.size());
    ASSIGN_OR_RETURN(const std::vector<LiveZnode> current, ReadCurrent(steps));
    for (std::size_t i = 0; i < steps.size(); ++i) {
      if (HasChanged(steps[i], current[i])) results[i] = ChangedSincePlan();
    }

    for (const bool writes_acls : {false, true}) {
      std::vector<std::size_t> sent;
      for (std::size_t i = 0; i < steps.size(); ++i) {
        if (results[i].ok() && (writes_acls ? SendAcl(steps[i], current[i]) : SendWrite(steps[i], current[i])))
          sent.push_back(i);
      }
      for (const std::size_t i : sent) {
        ASSIGN_OR_RETURN(const Client::Reply reply, client_->NextReply());
        const bool is_multi = !writes_acls || checks_czxids();
        results[i] = is_multi && reply.code == Code::kOk ? StatusOfMulti(reply.body) : StatusOfWrite(reply.code);
        if (writes_acls && !results[i].ok())
          results[i] = {results[i].code(), "only its data is as planned, not its ACL: " + results[i].message()};
      }
    }
    return results;
  }

  // ZooKeeper cannot read a tree at one zxid. A walk shows one moment if no write came between its first and its last
  // reply, or if the next walk finds the same.
  Result<std::vector<Item>> List() override {
    constexpr int kWalksMax = 10;
    const auto same_version = [](const Item& a, const Item& b) {
      return a.key == b.key && a.mod_revision == b.mod_revision;
    };
    std::optional<std::vector<Item>> previous;
    for (int walk = 0; walk < kWalksMax; ++walk) {
      RETURN_IF_ERROR(ReadSpaceId().status());
      const Revision first_zxid = client_->last_zxid();
      ASSIGN_OR_RETURN(std::vector<Item> items, Walk());

      std::vector<Item> lasting;
      for (const Item& item : items) {
        if (!item.has_session) lasting.push_back({.key = item.key, .mod_revision = item.mod_revision});
      }
      if (client_->last_zxid() == first_zxid || (previous && std::ranges::equal(lasting, *previous, same_version)))
        return items;
      previous = std::move(lasting);
    }
    return Status::FailedPrecondition("the znodes keep changing, so they cannot be read as of one moment");
  }

  Status WriteAtomically(std::span<const Step> steps, bool /*forbids_new_keys*/) override {
    // The server closes the connection instead of refusing a request that is too large.
    constexpr std::size_t kRequestBytesMax = 0xfffff, kBytesPerOperation = 32, kBytesPerCzxidCheck = 64;
    RETURN_IF_ERROR(DetectCzxidCheck());
    ASSIGN_OR_RETURN(const std::vector<Step> with_acls, InheritAcls(steps));
    std::size_t bytes = 0;
    for (const auto& [decision, item] : with_acls) {
      bytes += kBytesPerOperation + item.key.size() + item.attributes.size();
      if (decision != Decision::kRestore && checks_czxids()) bytes += kBytesPerCzxidCheck + item.key.size();
      if (IsWrite(decision) && item.value) bytes += item.value->size();
    }
    if (bytes > kRequestBytesMax && steps.size() > 1)
      return Status::OutOfRange("it is larger than the default of ZooKeeper's jute.maxbuffer, which is 1 MiB");

    ASSIGN_OR_RETURN(const std::vector<LiveZnode> current, ReadCurrent(steps));
    for (std::size_t i = 0; i < steps.size(); ++i) {
      if (HasChanged(steps[i], current[i])) return ChangedSincePlan();
    }

    JuteWriter out = BeginMulti();
    for (std::size_t i = 0; i < steps.size(); ++i) AppendOperation(with_acls[i], current[i], &out);
    out.MultiEnd();
    ASSIGN_OR_RETURN(const Client::Reply reply, client_->NextReply());
    return reply.code == Code::kOk ? StatusOfMulti(reply.body) : StatusOfWrite(reply.code);
  }

 private:
  struct Visit {
    std::string path;
    bool parent_is_new = false;        // The parent is not the znode that the backup has.
    std::optional<Item> created = {};  // If set, this is the second visit, after the znode's children.
  };
  struct LiveZnode {
    std::optional<Item> item;
    std::int32_t version = 0;
    bool is_readable = true;
    std::set<std::string> children;
  };

  std::optional<coord::Znode> FindOld(const std::string& path) const {
    return backup_ == nullptr ? std::nullopt : backup_->Find(path);
  }

  // Returns the present state of each step's znode, except for those that are to be created.
  Result<std::vector<LiveZnode>> ReadCurrent(std::span<const Step> steps) {
    std::vector<LiveZnode> current(steps.size());
    for (std::size_t first = 0; first < steps.size(); first += kZnodesPerRound) {
      const std::size_t end = std::min(steps.size(), first + kZnodesPerRound);
      for (std::size_t i = first; i < end; ++i) {
        if (steps[i].decision != Decision::kRestore) SendReads(steps[i].item.key);
      }
      for (std::size_t i = first; i < end; ++i) {
        if (steps[i].decision == Decision::kRestore) continue;
        ASSIGN_OR_RETURN(current[i], ReceiveReads(steps[i].item.key));
      }
    }
    return current;
  }

  // A version restarts if a znode is created again, so the plan's zxid is compared first. The write then compares
  // the czxid and the version.
  static bool HasChanged(const Step& step, const LiveZnode& live) {
    if (step.decision == Decision::kRestore) return false;
    const std::optional<Item>& now = live.item;
    return !now || now->mod_revision != step.item.mod_revision || now->acl_version != step.item.acl_version;
  }

  Result<std::vector<Item>> Walk() {
    std::vector<Item> items;
    std::vector<std::string> paths{options_.key};
    for (std::size_t first = 0, end = 0; first < paths.size(); first = end) {
      end = std::min(paths.size(), first + kZnodesPerRound);
      for (std::size_t i = first; i < end; ++i) SendReadsWithChildren(paths[i]);
      for (std::size_t i = first; i < end; ++i) {
        const std::string path = paths[i];
        ASSIGN_OR_RETURN(LiveZnode live, ReceiveReadsWithChildren(path));
        if (!live.is_readable)
          return Status(StatusCode::kPermissionDenied, "an ACL forbids reading " + path + ": see --zookeeper-user");
        if (live.item) items.push_back(*std::move(live.item));
        for (const std::string& name : live.children) {
          if (std::string child = coord::ChildOf(path, name); child != coord::kSystemZnode)
            paths.push_back(std::move(child));
        }
      }
    }
    std::ranges::sort(items, {}, &Item::key);
    return items;
  }

  // Gives each new znode that has no ACL the one of its parent, and adds no step.
  Result<std::vector<Step>> InheritAcls(std::span<const Step> steps) {
    std::vector<Step> result(steps.begin(), steps.end());
    std::vector<Item*> heirs;
    std::vector<std::string> parents;  // Those that exist already.
    std::map<std::string, std::string> acls;
    for (auto& [decision, item] : result) {
      if (decision != Decision::kRestore || !item.attributes.empty()) continue;
      heirs.push_back(&item);
      if (std::string parent(coord::ParentOf(item.key)); acls.try_emplace(parent).second)
        parents.push_back(std::move(parent));
      acls.try_emplace(item.key);
    }

    for (std::size_t first = 0; first < parents.size(); first += kZnodesPerRound) {
      const auto round = std::span(parents).subspan(first, std::min(kZnodesPerRound, parents.size() - first));
      for (const std::string& parent : round) client_->BeginRequest(Op::kGetAcl).Buffer(parent);
      std::vector<Client::Reply> replies(round.size());
      for (Client::Reply& reply : replies) {
        ASSIGN_OR_RETURN(reply, client_->NextReply());
      }
      for (std::size_t i = 0; i < round.size(); ++i) {
        ASSIGN_OR_RETURN(acls[round[i]], AclForChildrenOf(round[i], replies[i]));
      }
    }

    for (Item* item : heirs) {
      item->attributes = acls[std::string(coord::ParentOf(item->key))];
      acls[item->key] = item->attributes;
    }
    return result;
  }

  Result<std::string> AclForChildrenOf(const std::string& parent, const Client::Reply& reply) const {
    if (reply.code == Code::kNoNode)
      return Status::NotFound("the znode " + parent + " does not exist: create it first");
    RETURN_IF_ERROR(StatusOfWrite(reply.code));

    coord::Acl acl = JuteReader(reply.body).Acl();
    for (coord::AclEntry& entry : acl) {
      const bool is_hidden = entry.id.scheme == "digest" && entry.id.id.ends_with(":x");
      if (!is_hidden) continue;
      if (entry.id.id != user_ + ":x") {
        return Status(StatusCode::kPermissionDenied, "a new znode gets the ACL of " + parent +
                                                         ", which only a user with its admin permission can copy");
      }
      entry.id = {"auth", ""};  // The server replaces it with the session's own user.
    }
    return EncodeAcl(std::move(acl));
  }

  void SendReadsWithChildren(const std::string& path) {
    SendReads(path);
    if (ListsChildrenOf(path)) client_->BeginRequest(Op::kGetChildren).Buffer(path).Bool(false);
  }

  Result<LiveZnode> ReceiveReadsWithChildren(const std::string& path) {
    ASSIGN_OR_RETURN(LiveZnode live, ReceiveReads(path));
    if (!ListsChildrenOf(path)) return live;
    ASSIGN_OR_RETURN(const Client::Reply children, client_->NextReply());
    for (const std::string_view name : JuteReader(children.body).Strings()) live.children.emplace(name);
    return live;
  }

  void SendReads(const std::string& path) {
    client_->BeginRequest(Op::kGetData).Buffer(path).Bool(false);
    client_->BeginRequest(Op::kGetAcl).Buffer(path);
  }

  Result<LiveZnode> ReceiveReads(const std::string& path) {
    ASSIGN_OR_RETURN(const Client::Reply data, client_->NextReply());
    ASSIGN_OR_RETURN(const Client::Reply acl, client_->NextReply());
    LiveZnode live;
    if (data.code == Code::kNoNode || acl.code == Code::kNoNode) return live;
    live.is_readable = data.code == Code::kOk && acl.code == Code::kOk;
    if (!live.is_readable) return live;
    JuteReader in(data.body);
    const std::optional<std::string> value(in.Buffer());
    const coord::ZnodeStat stat = in.Stat();
    if (!in.ok()) return client_->MalformedReplyError();
    live.version = stat.version;
    live.item = {path,
                 value,
                 EncodeAcl(JuteReader(acl.body).Acl()),
                 stat.czxid,
                 stat.mzxid,
                 stat.aversion,
                 stat.ephemeral_owner != 0};
    if (const std::optional<coord::Znode> old = FindOld(path)) {
      const coord::Acl& old_acl = backup_->AclOf(*old)->entries();
      if (live.item->attributes == EncodeAcl(old_acl, /*hides_hashes=*/true))
        live.item->attributes = EncodeAcl(old_acl);
    }
    return live;
  }

  bool IsAncestor(const std::string& path) const { return path.size() < options_.key.size(); }
  bool ListsChildrenOf(const std::string& path) const { return options_.prefix && !IsAncestor(path); }

  // Walks both trees depth first. A parent is restored before its children, and removed after them.
  Status VisitNext(Plan* plan) {
    constexpr std::size_t kSecondVisitsSkippedMax = 4 * kZnodesPerRound;
    for (; !stack_.empty() && stack_.back().created; stack_.pop_back())
      RETURN_IF_ERROR(plan->Add(std::nullopt, stack_.back().created));

    // A round also takes visits from below second visits. Those stay on the stack, and so below their descendants.
    std::vector<Visit> visits, skipped;
    for (; !stack_.empty() && visits.size() < kZnodesPerRound && skipped.size() < kSecondVisitsSkippedMax;
         stack_.pop_back()) {
      if (!stack_.back().created) SendReadsWithChildren(stack_.back().path);
      (stack_.back().created ? skipped : visits).push_back(std::move(stack_.back()));
    }
    std::move(skipped.rbegin(), skipped.rend(), std::back_inserter(stack_));
    for (const Visit& visit : visits) {
      ASSIGN_OR_RETURN(LiveZnode live, ReceiveReadsWithChildren(visit.path));
      RETURN_IF_ERROR(AddZnode(visit, std::move(live), plan));
    }
    return Status::Ok();
  }

  std::optional<Item> OldItem(const std::string& path) const {
    const std::optional<coord::Znode> node = backup_->Find(path);
    if (!node) return std::nullopt;
    Item item{.key = path,
              .attributes = EncodeAcl(backup_->AclOf(*node)->entries()),
              .create_revision = node->czxid,
              .has_session = node->lifetime == coord::Lifetime::kEphemeral};
    if (!node->null_data) item.value = node->data;
    return item;
  }

  // ZooKeeper does not store whether a znode is sequential, but its number is below its parent's counter.
  bool WasSequential(const std::string& path) const {
    constexpr std::size_t kDigits = 10;
    if (path.size() <= kDigits) return false;
    const std::string_view parent = coord::ParentOf(path);
    const auto number = ParseInteger<std::uint32_t>(path.substr(path.size() - kDigits));
    return number && std::cmp_less(*number, backup_->CountsOf(parent, backup_->Find(parent).value()).created);
  }

  Status AddZnode(const Visit& visit, LiveZnode live, Plan* plan) {
    const std::string& path = visit.path;
    const std::optional<Item> old = OldItem(path);
    const bool is_missing = live.is_readable && !live.item;
    const bool is_wanted = is_missing && old && (IsAncestor(path) ? !old->has_session : plan->WouldRestore(*old));
    if (is_wanted && visit.parent_is_new && WasSequential(path)) {
      plan->Warn(
          "The parent of sequential znodes was deleted, so its counter restarts. If they are restored, new sequential "
          "znodes can sort before them, and creating one fails as long as its name is taken.");
      if (!options_.restore_sequential) {
        plan->Note(Decision::kSequential, path);
        for (const std::string& skipped : backup_->Subtree(path)) plan->Skip(skipped);
        return Status::Ok();
      }
    }
    const bool is_new = is_missing || (old && live.item && old->create_revision != live.item->create_revision);
    if (is_missing && old && (IsAncestor(path) || !is_wanted)) absent_parents_.emplace(path, *old);
    if (IsAncestor(path)) {
      stack_.push_back({options_.key.substr(0, options_.key.find('/', path.size() + 1)), is_new});
      return Status::Ok();
    }
    if (!live.is_readable) {
      plan->Skip(path);
      if (options_.Selects(path)) plan->Note(Decision::kUnreadable, path);
    } else if (old) {
      if (is_wanted) RETURN_IF_ERROR(RestoreAbsentParents(path, plan));
      RETURN_IF_ERROR(plan->Add(old, live.item));
    } else if (live.item && path != "/") {
      stack_.push_back({.path = path, .created = live.item});
    }
    if (!options_.prefix) return Status::Ok();
    for (const coord::PackedZnode& child : backup_->ChildrenOf(path)) live.children.emplace(child.name());
    for (auto name = live.children.rbegin(); name != live.children.rend(); ++name) {
      if (std::string child = coord::ChildOf(path, *name); child != coord::kSystemZnode)
        stack_.push_back({std::move(child), is_new});
    }
    return Status::Ok();
  }

  Status RestoreAbsentParents(const std::string& path, Plan* plan) {
    for (std::size_t slash = path.find('/', 1); slash != std::string::npos; slash = path.find('/', slash + 1)) {
      auto parent = absent_parents_.extract(path.substr(0, slash));
      if (!parent.empty())
        RETURN_IF_ERROR(plan->AddStep({Decision::kRestore, std::move(parent.mapped())}, std::nullopt));
    }
    return Status::Ok();
  }

  // Only a multi can present fencing tokens.
  JuteWriter BeginMulti() {
    JuteWriter out = client_->BeginRequest(Op::kMulti);
    for (const std::string& token : options_.fences)
      out.MultiHeader(Op::kCheck).Buffer("/" + std::string(coord::kFenceZnodePrefix) + token).Int(coord::kAnyVersion);
    return out;
  }

  bool checks_czxids() const { return has_czxid_check_.value_or(false); }

  Status DetectCzxidCheck() {
    if (has_czxid_check_) return Status::Ok();
    client_->BeginRequest(Op::kMulti)
        .MultiHeader(Op::kCheck)
        .Buffer(coord::CzxidCheckPath("/", -1))
        .Int(coord::kAnyVersion)
        .MultiEnd();
    ASSIGN_OR_RETURN(const Client::Reply reply, client_->NextReply());
    RETURN_IF_ERROR(StatusOfWrite(reply.code));

    JuteReader in(reply.body);
    has_czxid_check_ = in.NextMultiOp() == Op::kError && static_cast<Code>(in.Int()) == Code::kBadVersion;
    return Status::Ok();
  }

  void AppendCzxidCheck(const LiveZnode& live, JuteWriter* out) const {
    if (!live.item || !checks_czxids()) return;
    out->MultiHeader(Op::kCheck)
        .Buffer(coord::CzxidCheckPath(live.item->key, live.item->create_revision))
        .Int(coord::kAnyVersion);
  }

  void AppendOperation(const Step& step, const LiveZnode& live, JuteWriter* out) const {
    const Item& item = step.item;
    AppendCzxidCheck(live, out);
    if (step.decision == Decision::kRemove) {
      out->MultiHeader(Op::kDelete).Buffer(item.key).Int(live.version);
    } else if (step.decision == Decision::kRevert) {
      out->MultiHeader(Op::kSetData).Buffer(item.key).Buffer(item.value).Int(live.version);
    } else if (step.decision == Decision::kRestore) {
      constexpr std::int32_t kContainerMode = 4, kTtlMode = 5;
      const coord::Znode old = FindOld(item.key).value_or(coord::Znode());
      const bool has_ttl = old.lifetime == coord::Lifetime::kTtl;
      out->MultiHeader(has_ttl ? Op::kCreateTtl : Op::kCreate).Buffer(item.key).Buffer(item.value);
      out->Acl(JuteReader(item.attributes).Acl());
      if (has_ttl) {
        out->Int(kTtlMode).Long(static_cast<std::int64_t>(old.ttl_ms));
      } else {
        out->Int(old.lifetime == coord::Lifetime::kContainer ? kContainerMode : 0);
      }
    } else {
      out->MultiHeader(Op::kCheck).Buffer(item.key).Int(live.version);
    }
  }

  // These two return false if there is nothing to send.
  bool SendWrite(const Step& step, const LiveZnode& live) {
    if (step.decision == Decision::kRevert && step.item.value == live.item->value) return false;
    JuteWriter out = BeginMulti();
    AppendOperation(step, live, &out);
    out.MultiEnd();
    return true;
  }

  bool SendAcl(const Step& step, const LiveZnode& live) {
    const Item& item = step.item;
    if (step.decision != Decision::kRevert || item.attributes == live.item->attributes) return false;

    // Only a server that has the check allows setACL in a multi.
    JuteWriter out = checks_czxids() ? BeginMulti() : client_->BeginRequest(Op::kSetAcl);
    AppendCzxidCheck(live, &out);
    if (checks_czxids()) out.MultiHeader(Op::kSetAcl);
    out.Buffer(item.key).Acl(JuteReader(item.attributes).Acl()).Int(static_cast<std::int32_t>(item.acl_version));
    if (checks_czxids()) out.MultiEnd();
    return true;
  }

  // If a multi has failed, all its results are errors, and those before the cause have the code kOk.
  Status StatusOfMulti(std::string_view body) const {
    JuteReader in(body);
    for (std::size_t i = 0; in.NextMultiOp() == Op::kError; ++i) {
      const auto code = static_cast<Code>(in.Int());
      if (code == Code::kOk) continue;
      return i < options_.fences.size() ? Status::FailedPrecondition("the token of --fence holds no lock")
                                        : StatusOfWrite(code);
    }
    return in.ok() ? Status::Ok() : client_->MalformedReplyError();
  }

  const Options& options_;
  const std::unique_ptr<Client> client_;
  const std::string user_;  // Of the digest scheme.
  const coord::ZnodeTree* const backup_;
  std::optional<bool> has_czxid_check_;  // Unset until the first write.
  std::vector<Visit> stack_;
  std::map<std::string, Item> absent_parents_;  // Not selected, and restored only if a descendant needs them.
};

}  // namespace

Result<std::unique_ptr<DataModel>> OpenZnodes(const Options& options, const ConnectionArguments& connection,
                                              coord::Machine* backup) {
  if (!coord::IsValidPath(options.key) || (options.key + "/").starts_with(coord::ChildOf(coord::kSystemZnode, "")))
    return Status::InvalidArgument("KEY must be the path of a znode outside /zookeeper");
  ASSIGN_OR_RETURN(const zookeeper::Ensemble ensemble, zookeeper::EnsembleOf(connection));
  ASSIGN_OR_RETURN(std::unique_ptr<Client> client, Client::Open(ensemble));
  if (!options.reason.empty()) {
    client->BeginRequest(Op::kSync).Buffer(std::string(frontend::zookeeper::kReasonPath) + options.reason);
    RETURN_IF_ERROR(client->NextReply().status());
  }

  const coord::ZnodeTree* const tree = backup == nullptr ? nullptr : &backup->znodes().tree();
  const std::string user = ensemble.login.substr(0, ensemble.login.find(':'));
  return std::unique_ptr<DataModel>(std::make_unique<Znodes>(options, std::move(client), user, tree));
}

}  // namespace quorate::cli::undo
