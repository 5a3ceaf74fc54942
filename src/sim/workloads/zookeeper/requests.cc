#include "sim/workloads/zookeeper/requests.h"

#include <iterator>
#include <sstream>

namespace quorate::sim::zookeeper {
namespace {

using coord::Lifetime;
using coord::ZnodeOp;

// Like DrawPath, but may also pick an existing child, such as a sequential znode.
std::string DrawTarget(SeededRandom& random, const Model& model) {
  std::string path = DrawPath(random);
  const ZnodeModel::Node* node = model.znodes().At(path, model.revision());
  if (node == nullptr || node->children.empty() || random.Chance(700)) return path;
  return path + "/" + *std::next(node->children.begin(), static_cast<int>(random.Below(node->children.size())));
}

// Only ephemeral and TTL znodes are sequential. They are removed automatically, so the tree stays small.
ZnodeOp DrawCreate(SeededRandom& random) {
  ZnodeOp op{.type = ZnodeOp::Type::kCreate, .path = DrawPath(random), .data = std::to_string(random.Next())};
  op.lifetime = random.Pick<Lifetime>(
      {Lifetime::kPersistent, Lifetime::kEphemeral, Lifetime::kEphemeral, Lifetime::kContainer, Lifetime::kTtl});
  op.sequential = (op.lifetime == Lifetime::kEphemeral || op.lifetime == Lifetime::kTtl) && random.Chance(500);
  if (op.lifetime == Lifetime::kTtl) op.limit = random.Between(1, 3'000);
  return op;
}

ZnodeOp DrawOp(SeededRandom& random, const Model& model, bool in_multi) {
  if (random.Chance(400)) return DrawCreate(random);
  ZnodeOp op{.type = ZnodeOp::Type::kCheck, .path = DrawTarget(random, model)};
  const ZnodeModel::Node* node = model.znodes().At(op.path, model.revision());
  if (node != nullptr && random.Chance(400)) op.version = node->stat.version;
  if (in_multi && random.Chance(200)) return op;
  op.type = random.Chance(500) ? ZnodeOp::Type::kDelete : ZnodeOp::Type::kSetData;
  if (op.type == ZnodeOp::Type::kSetData) op.data = std::to_string(random.Next());
  return op;
}

Op OpOf(const ZnodeOp& op) {
  if (op.type == ZnodeOp::Type::kDelete) return Op::kDelete;
  if (op.type == ZnodeOp::Type::kSetData) return Op::kSetData;
  if (op.type == ZnodeOp::Type::kCheck) return Op::kCheck;
  if (op.lifetime == Lifetime::kContainer) return Op::kCreateContainer;
  return op.lifetime == Lifetime::kTtl ? Op::kCreateTtl : Op::kCreate;
}

// Returns the flags of ZooKeeper's CreateMode.
std::int32_t FlagsOf(const ZnodeOp& op) {
  if (op.lifetime == Lifetime::kContainer) return 4;
  if (op.lifetime == Lifetime::kTtl) return op.sequential ? 6 : 5;
  return (op.lifetime == Lifetime::kEphemeral ? 1 : 0) + (op.sequential ? 2 : 0);
}

void WriteOp(const ZnodeOp& op, JuteWriter& out) {
  out.Buffer(op.path);
  if (op.type == ZnodeOp::Type::kCreate) {
    out.Buffer(op.data).Acl({}).Int(FlagsOf(op));
    if (op.lifetime == Lifetime::kTtl) out.Long(static_cast<std::int64_t>(op.limit));
    return;
  }
  if (op.type == ZnodeOp::Type::kSetData) out.Buffer(op.data);
  out.Int(op.version);
}

bool ReadsNode(Op op) {
  return op == Op::kExists || op == Op::kGetData || op == Op::kGetChildren2;
}

template <class Strings>
void WriteStrings(const Strings& strings, JuteWriter& out) {
  out.Count(strings.size());
  for (const std::string& text : strings) out.Buffer(text);
}

}  // namespace

std::string DrawPath(SeededRandom& random) {
  static const std::vector<std::string> paths = {"/a", "/a/x", "/a/y", "/a/x/z", "/ab", "/ab/x", "/c"};
  return random.Pick(paths);
}

Request DrawRead(SeededRandom& random, const Model& model) {
  if (random.Chance(100)) return {Op::kSync, "/"};
  if (random.Chance(30)) return {Op::kGetEphemerals, "/"};
  const Op op = random.Pick<Op>({Op::kExists, Op::kGetData, Op::kGetChildren2});
  return {op, random.Chance(50) ? "/" : DrawTarget(random, model), random.Chance(600)};
}

Request DrawWrite(SeededRandom& random, const Model& model) {
  const bool multi = random.Chance(300);
  Request write;
  write.ops.resize(multi ? random.Between(2, 3) : 1);
  for (ZnodeOp& op : write.ops) op = DrawOp(random, model, multi);
  write.op = multi ? Op::kMulti : OpOf(write.ops[0]);
  return write;
}

std::string EncodeBody(const Request& request) {
  std::string body;
  JuteWriter out(&body);
  for (const ZnodeOp& op : request.ops) WriteOp(op, request.op == Op::kMulti ? out.MultiHeader(OpOf(op)) : out);
  if (request.op == Op::kMulti) out.MultiEnd();
  if (!request.path.empty()) out.Buffer(request.path);
  if (ReadsNode(request.op)) out.Bool(request.watch);
  if (request.op == Op::kAddWatch) out.Int(request.recursive ? 1 : 0);
  return body;
}

std::string ExpectedResponse(const Request& write, const coord::ZnodesWritten& written) {
  const bool multi = write.op == Op::kMulti;
  std::string response;
  JuteWriter out(&response);
  out.Int(multi ? Code::kOk : written.code);
  if (written.code == Code::kOk) {
    for (std::size_t at = 0; at < write.ops.size(); ++at) {
      Op op = OpOf(write.ops[at]);
      if (op == Op::kCreateContainer || op == Op::kCreateTtl) op = Op::kCreate2;
      if (multi) out.MultiHeader(op);
      if (op == Op::kCreate || op == Op::kCreate2) out.Buffer(written.results[at].path);
      if (op == Op::kSetData || op == Op::kCreate2) out.Stat(written.results[at].stat);
    }
  } else if (multi) {
    std::vector<Code> codes(written.results.size(), Code::kOk);
    codes.push_back(written.code);
    codes.resize(write.ops.size(), Code::kNotAttempted);
    for (const Code code : codes) out.MultiError(code);
  }
  if (multi) out.MultiEnd();
  return response;
}

std::string ExpectedResponse(const Request& read, const ZnodeModel& znodes, SessionId session, Revision zxid) {
  std::string response;
  JuteWriter out(&response);
  if (!ReadsNode(read.op)) {
    out.Int(Code::kOk);
    if (read.op == Op::kSync) out.Buffer(read.path);
    if (read.op == Op::kAddWatch) out.Int(Code::kOk);
    if (read.op == Op::kGetEphemerals) WriteStrings(znodes.EphemeralsOf(session, zxid), out);
  } else if (const ZnodeModel::Node* node = znodes.At(read.path, zxid)) {
    out.Int(Code::kOk);
    if (read.op == Op::kGetData) out.Buffer(node->data);
    if (read.op == Op::kGetChildren2) WriteStrings(node->children, out);
    out.Stat(node->stat);
  } else {
    out.Int(Code::kNoNode);
  }
  return response;
}

std::string Describe(const std::vector<ZnodeOp>& ops) {
  std::ostringstream out;
  for (const ZnodeOp& op : ops) {
    out << "[operation " << static_cast<int>(OpOf(op)) << " " << op.path << "=" << op.data << " version " << op.version
        << " flags " << FlagsOf(op) << " ttl " << op.limit << "]";
  }
  return out.str();
}

std::string Describe(const Request& request) {
  return "request " + std::to_string(request.xid) + " (operation " + std::to_string(static_cast<int>(request.op)) +
         " " + request.path + Describe(request.ops) + ")";
}

}  // namespace quorate::sim::zookeeper
