#include "frontend/zookeeper/writes.h"

#include <utility>

#include "coord/znode/czxid_check.h"
#include "coord/znode/paths.h"

namespace quorate::frontend::zookeeper {
namespace {

using coord::Lifetime;
using coord::ZnodeOp;

constexpr std::int64_t kTtlMaxMs = (std::int64_t{1} << 40) - 1;

struct CreateMode {
  std::int32_t flags = 0;

  bool valid() const { return flags >= 0 && flags <= 6; }
  bool ephemeral() const { return flags == 1 || flags == 3; }
  bool sequential() const { return flags == 2 || flags == 3 || flags == 6; }
  bool container() const { return flags == 4; }
  bool ttl() const { return flags == 5 || flags == 6; }
};

class WriteParser {
 public:
  WriteParser(std::string_view body, const Identity& identity, const Options& options)
      : in_(body),
        identity_(identity),
        options_(options),
        acl_bytes_left_(static_cast<std::int64_t>(options.request_bytes_max)) {}

  std::optional<ParsedWrite> Parse(Op op) {
    ParsedWrite write{{{}, identity_.caller(), options_.enforce_quotas}, {}};
    multi_ = op == Op::kMulti;
    if (!multi_) ParseOne(op, &write.command.ops.emplace_back());
    while (const std::optional<Op> part = multi_ ? in_.NextMultiOp() : std::nullopt) {
      // ZooKeeper allows no setACL in a multi. Here it may follow the check that ZooKeeper lacks too.
      const std::vector<ZnodeOp>& ops = write.command.ops;
      const bool follows_czxid_check =
          !ops.empty() && ops.back().type == ZnodeOp::Type::kCheck && coord::IsCzxidCheckPath(ops.back().path);
      if ((*part == Op::kSetAcl && !follows_czxid_check) ||
          (*part >= Op::kFilteredList && !options_.clickhouse_operations))
        in_.Fail();
      write.multi_ops.push_back(ParseOne(*part, &write.command.ops.emplace_back()));
    }
    return in_.ok() ? std::optional(std::move(write)) : std::nullopt;
  }

 private:
  // Parses one operation, and returns the op type that its result has in a multi.
  Op ParseOne(Op op, ZnodeOp* out) {
    // For these operations, a null path counts as an invalid path rather than as a malformed request.
    const bool null_is_invalid = op == Op::kSetData || op == Op::kSetAcl || op == Op::kCheck;
    out->path = null_is_invalid ? in_.Buffer().value_or("") : in_.String();
    switch (op) {
      case Op::kCreate:
      case Op::kCreate2:
      case Op::kCreateContainer:
      case Op::kCreateTtl:
      case Op::kCreateIfNotExists:
        return ParseCreate(op, out);
      case Op::kRemoveRecursive:
        out->type = ZnodeOp::Type::kDeleteTree;
        out->limit = static_cast<std::uint32_t>(in_.Int());
        return op;
      case Op::kSetData:
        out->type = ZnodeOp::Type::kSetData;
        ParseData(out);
        break;
      case Op::kSetAcl: {
        out->type = ZnodeOp::Type::kSetAcl;
        const Code acl = ParseAcl(out);
        out->refusal = coord::IsValidPath(out->path) ? acl : Code::kBadArguments;
        break;
      }
      case Op::kDelete:
        out->type = ZnodeOp::Type::kDelete;
        break;
      case Op::kCheck:
        out->type = ZnodeOp::Type::kCheck;
        break;
      case Op::kCheckNotExists:
        out->type = ZnodeOp::Type::kCheckAbsent;
        break;
      default:
        in_.Fail();
    }
    out->version = in_.Int();
    return op;
  }

  // As in ZooKeeper, the op type decides whether a create makes a container. In a multi, the flags of a container or a
  // TTL znode override the op type.
  Op ParseCreate(Op op, ZnodeOp* out) {
    out->type = op == Op::kCreateIfNotExists ? ZnodeOp::Type::kCreateIfAbsent : ZnodeOp::Type::kCreate;
    ParseData(out);
    const Code acl = ParseAcl(out);
    const CreateMode mode{in_.Int()};
    const std::int64_t ttl_ms = op == Op::kCreateTtl ? in_.Long() : -1;
    const bool container = op == Op::kCreateContainer || (multi_ && mode.container());
    const bool ttl_valid = mode.ttl() ? ttl_ms > 0 && ttl_ms <= kTtlMaxMs : multi_ || op != Op::kCreateTtl;
    out->sequential = mode.sequential();
    if (mode.ephemeral()) out->lifetime = Lifetime::kEphemeral;
    if (container) out->lifetime = Lifetime::kContainer;
    if (mode.ttl()) {
      out->lifetime = Lifetime::kTtl;
      out->limit = static_cast<std::uint64_t>(ttl_ms);
    }
    if (mode.ttl() && !options_.ttl_nodes) {
      out->refusal = Code::kUnimplemented;
    } else {
      out->refusal = mode.valid() && ttl_valid && coord::HasParentPath(out->path) ? acl : Code::kBadArguments;
    }
    if (op == Op::kCreateIfNotExists) return op;
    return op == Op::kCreate2 || container || mode.ttl() ? Op::kCreate2 : Op::kCreate;
  }

  void ParseData(ZnodeOp* out) {
    const std::optional<std::string_view> data = in_.Buffer();
    out->null_data = !data;
    out->data = data.value_or("");
  }

  Code ParseAcl(ZnodeOp* out) {
    std::optional<coord::Acl> acl = identity_.ResolveAcl(in_.Acl(), &acl_bytes_left_);
    if (!acl) return Code::kInvalidAcl;
    out->acl = *std::move(acl);
    return Code::kOk;
  }

  JuteReader in_;
  const Identity& identity_;
  const Options& options_;
  std::int64_t acl_bytes_left_;
  bool multi_ = false;
};

void EncodeOpResult(Op op, const coord::ZnodeResult& result, JuteWriter* out) {
  const bool path_and_stat = op == Op::kCreate2 || op == Op::kCreateContainer || op == Op::kCreateTtl;
  if (path_and_stat || op == Op::kCreate || op == Op::kCreateIfNotExists) out->Buffer(result.path);
  if (path_and_stat || op == Op::kSetData || op == Op::kSetAcl) out->Stat(result.stat);
}

}  // namespace

bool IsWrite(Op op) {
  switch (op) {
    case Op::kCreate:
    case Op::kCreate2:
    case Op::kCreateContainer:
    case Op::kCreateTtl:
    case Op::kDelete:
    case Op::kSetData:
    case Op::kSetAcl:
    case Op::kCheck:
    case Op::kMulti:
    case Op::kCheckNotExists:
    case Op::kCreateIfNotExists:
    case Op::kRemoveRecursive:
      return true;
    default:
      return false;
  }
}

std::optional<ParsedWrite> ParseWrite(Op op, std::string_view body, const Identity& identity, const Options& options) {
  return WriteParser(body, identity, options).Parse(op);
}

Code EncodeWriteResponse(Op op, const std::vector<Op>& multi_ops, const coord::ZnodesWritten& written,
                         JuteWriter* out) {
  const std::size_t succeeded = written.results.size();
  if (op != Op::kMulti) {
    if (succeeded > 0) EncodeOpResult(op, written.results[0], out);
    return written.code;
  }
  for (std::size_t i = 0; i < multi_ops.size(); ++i) {
    if (i >= succeeded) {
      out->MultiError(i == succeeded ? written.code : Code::kNotAttempted);
    } else if (written.code != Code::kOk) {
      out->MultiError(Code::kOk);
    } else {
      EncodeOpResult(multi_ops[i], written.results[i], &out->MultiHeader(multi_ops[i]));
    }
  }
  out->MultiEnd();
  return Code::kOk;
}

}  // namespace quorate::frontend::zookeeper
