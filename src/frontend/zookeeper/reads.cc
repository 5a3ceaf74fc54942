#include "frontend/zookeeper/reads.h"

#include <array>
#include <map>
#include <string>

#include "base/bug.h"
#include "base/limits/refusals.h"
#include "base/quantities.h"
#include "coord/znode/tree.h"

namespace quorate::frontend::zookeeper {
namespace {

using coord::AclEntry;

// ClickHouse reads this path to learn which extensions the server supports. The flags announce operations 500 to 503
// and the extended multiRead.
constexpr std::string_view kKeeperFlagsPath = "/keeper/feature_flags";
constexpr std::string_view kKeeperFlags = "\xf8";

enum class ListFilter : std::uint8_t { kAll = 0, kPersistent = 1, kEphemeral = 2 };
constexpr std::size_t kSkippedChildBytes = 4;  // The work counted for a child that a filter omits.

// The modes that checkWatches and removeWatches select in each table. The watcher types on the wire count from 1.
struct WatcherType {
  WatchModes data, children;
};
constexpr auto kWatcherTypes = std::to_array<WatcherType>({
    {0, kWatchOnce},
    {kWatchOnce, 0},
    {kAllWatchModes, kAllWatchModes},
    {kWatchPersistent, kWatchPersistent},
    {kWatchRecursive, 0},
});

void AddPersistentWatch(const ReadContext& context, std::string_view path, WatchMode mode) {
  context.watches.data.Add(path, context.connection, mode);
  if (mode == kWatchPersistent) context.watches.children.Add(path, context.connection, mode);
}

class ReadHandler {
 public:
  enum class Mode : std::uint8_t {
    kAnswer,
    kMeasure,  // Only computes work(). Sets no watch, and counts values and repeated lists without writing them.
  };

  ReadHandler(const ReadContext& context, std::string_view body, JuteWriter* out, std::size_t work_max, Mode mode)
      : context_(context),
        tree_(context.tree),
        in_(body),
        out_(*out),
        start_(out->size()),
        work_max_(work_max),
        mode_(mode) {}

  Code Execute(Op op) {
    const Code code = Dispatch(op);
    return failed() ? Code::kMarshalling : code;
  }
  std::size_t work() const { return out_.size() - start_ + skipped_bytes_; }

 private:
  struct Listing {
    std::size_t offset = 0, bytes = 0;  // The position in the output.
  };

  bool failed() const { return !in_.ok() || work() > work_max_; }
  // Returns false, and fails the read, if another `bytes` would exceed the work limit.
  bool Fits(std::size_t bytes) {
    if (work() + bytes > work_max_) skipped_bytes_ += bytes;
    return !failed();
  }

  Code Dispatch(Op op) {
    switch (op) {
      case Op::kExists:
        return Exists();
      case Op::kGetData:
        return GetData();
      case Op::kGetChildren:
      case Op::kGetChildren2:
      case Op::kFilteredList:
        return GetChildren(op);
      case Op::kGetAcl:
        return GetAcl();
      case Op::kGetAllChildrenNumber:
        return CountAllChildren();
      case Op::kGetEphemerals:
        return GetEphemerals();
      case Op::kMultiRead:
        return MultiRead();
      case Op::kAddWatch:
        return AddWatch();
      case Op::kCheckWatches:
      case Op::kRemoveWatches:
        return CheckOrRemoveWatches(op);
      case Op::kWhoAmI:
        context_.identity.WriteWhoAmI(&out_);
        return Code::kOk;
      default:
        return Code::kOk;  // A ping.
    }
  }

  // Reads the path from the request, finds its znode, and checks the permissions.
  Code LookUpNode(std::uint32_t permissions = AclEntry::kRead) {
    path_ = in_.String();
    const std::optional<coord::Znode> found = tree_.Find(path_);
    if (!found) return Code::kNoNode;
    node_ = *found;
    return HasPermission(permissions) ? Code::kOk : Code::kNoAuth;
  }
  bool HasPermission(std::uint32_t permissions) const {
    return tree_.AclOf(node_)->Allows(context_.identity.caller(), permissions);
  }
  void WatchIf(bool wanted, WatchTable& table) {
    if (wanted && mode_ == Mode::kAnswer && !multi_ && !failed()) table.Add(path_, context_.connection, kWatchOnce);
  }
  Code AppendStat() {
    out_.Stat(tree_.StatOf(path_, node_));
    return Code::kOk;
  }

  Code Exists() {
    const Code code = LookUpNode();
    const bool watch = in_.Bool();
    if (path_.find('\0') != std::string_view::npos) return Code::kBadArguments;
    if (code == Code::kNoAuth && context_.options.exists_checks_acl) return code;
    WatchIf(watch, context_.watches.data);
    return code == Code::kNoNode ? code : AppendStat();
  }

  Code GetData() {
    const Code code = LookUpNode();
    const bool watch = in_.Bool();
    if (context_.options.clickhouse_operations && path_ == kKeeperFlagsPath) {
      if (mode_ == Mode::kAnswer) context_.is_clickhouse = true;
      out_.Buffer(kKeeperFlags).Stat({.data_length = kKeeperFlags.size()});
      return Code::kOk;
    }
    if (code != Code::kOk) return code;
    if (!Fits(node_.data.size())) return Code::kMarshalling;
    if (mode_ == Mode::kMeasure) {
      skipped_bytes_ += kLengthBytes + node_.data.size();
    } else {
      out_.Buffer(node_.null_data ? std::nullopt : std::optional(node_.data));
    }
    AppendStat();
    WatchIf(watch, context_.watches.data);
    return Code::kOk;
  }

  Code GetChildren(Op op) {
    const Code code = LookUpNode();
    const bool watch = in_.Bool();
    const auto filter = op == Op::kFilteredList ? static_cast<ListFilter>(in_.Byte()) : ListFilter::kAll;
    if (code != Code::kOk) return code;
    if (filter > ListFilter::kEphemeral) return Code::kBadArguments;
    multi_ ? ListCached(filter) : List(filter);
    if (op != Op::kGetChildren) AppendStat();
    WatchIf(watch, context_.watches.children);
    return Code::kOk;
  }

  // A multiRead may ask for the same list thousands of times. Copying it is much cheaper than walking the children.
  void ListCached(ListFilter filter) {
    const auto [listing, inserted] = listings_.try_emplace({path_, filter}, Listing{out_.size()});
    if (inserted) {
      List(filter);
      listing->second.bytes = out_.size() - listing->second.offset;
    } else if (mode_ == Mode::kMeasure) {
      skipped_bytes_ += listing->second.bytes;
    } else if (Fits(listing->second.bytes)) {
      out_.Repeat(listing->second.offset, listing->second.bytes);
    }
  }

  void List(ListFilter filter) {
    const std::size_t offset = out_.ReserveInt();
    std::size_t count = 0;
    for (const coord::PackedZnode& child : tree_.ChildrenOf(path_)) {
      if (filter != ListFilter::kAll &&
          (child.Unpack().lifetime == coord::Lifetime::kEphemeral) != (filter == ListFilter::kEphemeral)) {
        skipped_bytes_ += kSkippedChildBytes;
      } else {
        out_.Buffer(child.name());
        ++count;
      }
      if (failed()) break;
    }
    out_.PatchInt(offset, count);
  }

  Code GetAcl() {
    if (const Code code = LookUpNode(AclEntry::kRead | AclEntry::kAdmin); code != Code::kOk) return code;
    const bool sees_hashes = HasPermission(AclEntry::kAdmin);
    coord::Acl acl;
    std::size_t bytes = 0;
    for (const AclEntry& entry : tree_.AclOf(node_)->entries()) {
      bytes += kLengthBytes + entry.id.id.size();
      if (!Fits(bytes)) return Code::kMarshalling;
      coord::AclId& acl_id = acl.emplace_back(entry).id;
      if (acl_id.scheme == "digest" && !sees_hashes) acl_id.id = acl_id.id.substr(0, acl_id.id.find(':')) + ":x";
    }
    out_.Acl(acl);
    return AppendStat();
  }

  Code CountAllChildren() {
    const Code code = LookUpNode();
    if (code == Code::kOk)
      out_.Count(path_.empty() ? tree_.size() : static_cast<std::uint64_t>(tree_.UsageBelow(path_).count));
    return code;
  }

  Code GetEphemerals() {
    std::string_view prefix = in_.Buffer().value_or("");
    if (Trim(prefix).empty() || Trim(prefix) == "/") prefix = {};
    const auto owner = static_cast<std::int64_t>(context_.session.value);
    const coord::ZnodeTree::Ephemerals& ephemerals = tree_.ephemerals();
    const std::size_t offset = out_.ReserveInt();
    std::size_t count = 0;
    for (auto it = ephemerals.lower_bound({owner, std::string(prefix)});
         it != ephemerals.end() && it->first == owner && it->second.starts_with(prefix) && !failed(); ++it, ++count) {
      out_.Buffer(it->second);
    }
    out_.PatchInt(offset, count);
    return Code::kOk;
  }

  Code MultiRead() {
    multi_ = true;
    while (const std::optional<Op> op = in_.NextMultiOp()) {
      const bool is_keeper_op = *op == Op::kExists || *op == Op::kGetChildren2 || *op == Op::kFilteredList;
      const bool supported =
          *op == Op::kGetData || *op == Op::kGetChildren || (is_keeper_op && context_.options.clickhouse_operations);
      if (!supported || failed()) return Code::kMarshalling;
      const std::size_t before = out_.size();
      out_.MultiHeader(*op);
      if (const Code code = Dispatch(*op); code != Code::kOk && !failed()) {
        out_.Truncate(before);
        context_.is_clickhouse ? out_.MultiHeader(*op, code) : out_.MultiError(code);
      }
    }
    out_.MultiEnd();
    return Code::kOk;
  }

  Code AddWatch() {
    path_ = in_.String();
    const std::int32_t mode = in_.Int();
    if (!in_.ok() || mode < 0 || mode > 1) return Code::kMarshalling;
    AddPersistentWatch(context_, path_, mode == 0 ? kWatchPersistent : kWatchRecursive);
    out_.Int(Code::kOk);
    return Code::kOk;
  }

  Code CheckOrRemoveWatches(Op op) {
    path_ = in_.String();
    const std::int32_t type = in_.Int();
    if (type < 1 || type > std::ssize(kWatcherTypes)) return Code::kMarshalling;
    const WatcherType& selected = kWatcherTypes.at(static_cast<std::size_t>(type) - 1);
    const auto find = [&](WatchTable& table, WatchModes modes) {
      return op == Op::kRemoveWatches ? table.Remove(path_, context_.connection, modes)
                                      : table.Contains(path_, context_.connection, modes);
    };
    const bool children = find(context_.watches.children, selected.children);
    const bool data = find(context_.watches.data, selected.data);
    return children || data ? Code::kOk : Code::kNoWatcher;
  }

  const ReadContext& context_;
  const coord::ZnodeTree& tree_;
  JuteReader in_;
  JuteWriter& out_;
  const std::size_t start_;
  const std::size_t work_max_;
  const Mode mode_;
  std::size_t skipped_bytes_ = 0;  // Work that produced no output, in bytes.
  std::map<std::pair<std::string_view, ListFilter>, Listing> listings_;
  bool multi_ = false;
  std::string_view path_;
  coord::Znode node_;
};

// Returns the work that the read would take, or more than `work_max` if it would exceed that.
std::size_t MeasureRead(const ReadContext& context, Op op, std::string_view body, std::size_t work_max) {
  std::string discarded;
  JuteWriter out(&discarded);
  ReadHandler handler(context, body, &out, work_max, ReadHandler::Mode::kMeasure);
  handler.Execute(op);
  return handler.work();
}

}  // namespace

bool IsRead(Op op) {
  switch (op) {
    case Op::kPing:
    case Op::kExists:
    case Op::kGetData:
    case Op::kGetAcl:
    case Op::kGetChildren:
    case Op::kGetChildren2:
    case Op::kFilteredList:
    case Op::kGetAllChildrenNumber:
    case Op::kGetEphemerals:
    case Op::kMultiRead:
    case Op::kAddWatch:
    case Op::kCheckWatches:
    case Op::kRemoveWatches:
    case Op::kSetWatches:
    case Op::kSetWatches2:
    case Op::kWhoAmI:
      return true;
    default:
      return false;
  }
}

bool ReadsData(Op op) {
  return op == Op::kGetData || op == Op::kGetAcl || op == Op::kGetChildren || op == Op::kGetChildren2 ||
         op == Op::kFilteredList || op == Op::kGetEphemerals || op == Op::kMultiRead;
}

std::optional<Code> ExecuteRead(const ReadContext& context, Op op, std::string_view body, bool may_be_long,
                                JuteWriter* out, std::size_t* work) {
  const std::size_t work_max = may_be_long ? context.options.response_bytes_max : kShortResponseBytes;
  if (may_be_long && op == Op::kMultiRead) {
    // A small request can ask for a huge response. Measure first, in order to refuse it early or to allocate only once.
    const std::size_t bytes = MeasureRead(context, op, body, work_max);
    if (bytes > work_max) {
      *work += bytes;
      CountRefusal(Limit::kResponseSize, {});
      return Code::kMarshalling;
    }
    out->Reserve(bytes);
  }
  ReadHandler handler(context, body, out, work_max, ReadHandler::Mode::kAnswer);
  const Code code = handler.Execute(op);
  *work += handler.work();
  if (may_be_long && handler.work() > work_max) CountRefusal(Limit::kResponseSize, {});
  return may_be_long || handler.work() <= kShortResponseBytes ? std::optional(code) : std::nullopt;
}

bool IsLongRead(const ReadContext& context, Op op, std::string_view body) {
  return ReadsData(op) && MeasureRead(context, op, body, kShortResponseBytes) > kShortResponseBytes;
}

Code RestoreWatches(const ReadContext& context, Op op, std::string_view body, std::vector<coord::ZnodeEvent>* missed) {
  using Type = coord::ZnodeEvent::Type;
  JuteReader in(body);
  const Revision last_zxid_seen = in.Long();
  std::array<std::vector<std::string_view>, 5> lists;
  for (std::size_t i = 0; i < (op == Op::kSetWatches ? 3 : 5); ++i) lists.at(i) = in.Strings();
  if (!in.ok()) return Code::kMarshalling;
  const auto& [data, absent, children, persistent, recursive] = lists;
  // A client that may not read the znode learns nothing, and keeps its watch. Anyone can learn that a znode is missing.
  const auto restore = [&](std::string_view path, const std::optional<coord::Znode>& node, bool has_changed, Type type,
                           WatchTable& table) {
    if (has_changed && (!node || context.tree.AclOf(*node)->Allows(context.identity.caller(), AclEntry::kRead))) {
      missed->push_back({node ? type : Type::kDeleted, std::string(path), nullptr});
    } else {
      table.Add(path, context.connection, kWatchOnce);
    }
  };
  for (const std::string_view path : data) {
    const std::optional<coord::Znode> node = context.tree.Find(path);
    restore(path, node, !node || node->mzxid > last_zxid_seen, Type::kDataChanged, context.watches.data);
  }
  for (const std::string_view path : absent) {
    const std::optional<coord::Znode> node = context.tree.Find(path);
    restore(path, node, node.has_value(), Type::kCreated, context.watches.data);
  }
  for (const std::string_view path : children) {
    if (QUORATE_BUG(zk_child_watches_not_restored)) break;
    const std::optional<coord::Znode> node = context.tree.Find(path);
    const bool has_changed = !node || context.tree.CountsOf(path, *node).pzxid > last_zxid_seen;
    restore(path, node, has_changed, Type::kChildrenChanged, context.watches.children);
  }
  for (const std::string_view path : persistent) AddPersistentWatch(context, path, kWatchPersistent);
  for (const std::string_view path : recursive) AddPersistentWatch(context, path, kWatchRecursive);
  return Code::kOk;
}

}  // namespace quorate::frontend::zookeeper
