// Request: what a simulated client asks of ZooKeeper's port: how it is drawn, its bytes, and the bytes of the right
// answer by ZnodeModel.
//
// Used by Client and its checkers. Plain values, no thread rule.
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
  bool recursive = false;                // of addWatch
  std::vector<coord::ZnodeOp> ops = {};  // of a write
  std::int32_t xid = 0;
  Revision zxid_at_send = 0;  // the highest zxid that any member had then
};

// Of few paths, so that clients meet.
std::string DrawPath(SeededRandom& random);
Request DrawRead(SeededRandom& random, const Model& model);
Request DrawWrite(SeededRandom& random, const Model& model);

// What follows xid and operation. That of setWatches is WatchChecker's.
std::string EncodeBody(const Request& request);
// What follows xid and zxid: the code, then the body.
std::string ExpectedResponse(const Request& write, const coord::ZnodesWritten& written);
std::string ExpectedResponse(const Request& read, const ZnodeModel& znodes, SessionId session, Revision zxid);

std::string Describe(const std::vector<coord::ZnodeOp>& ops);  // all that tells them apart
std::string Describe(const Request& request);

}  // namespace quorate::sim::zookeeper
