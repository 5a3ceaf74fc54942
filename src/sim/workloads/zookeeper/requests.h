// Request is one request of a simulated ZooKeeper client. The functions here generate random requests, encode them, and
// compute the expected response bytes from ZnodeModel. They keep no state.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "frontend/zookeeper/jute.h"
#include "sim/checkers/znode_model.h"
#include "sim/core/random.h"

namespace quorate::sim::zookeeper {

using frontend::zookeeper::Code;
using frontend::zookeeper::JuteReader;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;

struct Request {
  Op op = Op::kPing;
  std::string path = {};
  bool watch = false;
  bool recursive = false;                // Only for addWatch.
  std::vector<coord::ZnodeOp> ops = {};  // Empty unless the request is a write.
  std::int32_t xid = 0;
  Revision zxid_at_send = 0;  // The highest zxid that any member had applied when the request was sent.
};

// Picks from a small set of paths, so that clients conflict.
std::string DrawPath(SeededRandom& random);
Request DrawRead(SeededRandom& random, const Model& model);
Request DrawWrite(SeededRandom& random, const Model& model);

// Encodes the part of a request after the xid and opcode. For setWatches, use WatchChecker::EncodeSetWatches.
std::string EncodeBody(const Request& request);
// Returns the expected bytes after the xid and zxid: the error code, then the body.
std::string ExpectedResponse(const Request& write, const coord::ZnodesWritten& written);
std::string ExpectedResponse(const Request& read, const ZnodeModel& znodes, SessionId session, Revision zxid);

std::string Describe(const std::vector<coord::ZnodeOp>& ops);  // Detailed enough to compare writes for equality.
std::string Describe(const Request& request);

}  // namespace quorate::sim::zookeeper
