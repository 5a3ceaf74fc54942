// SessionChecker: holds all that one session is told, over all its connections, against the model.
//
//  zk-order    Answers come in the order of their requests, and their zxids never fall. The writes that are executed
//              are the first of each connection, in order, and none after the next connection began. No read shows a
//              later write. A sync reaches all that any member had executed when it was sent.
//  zk-answer   Each answer is, byte for byte, the model's at its zxid.
//  zk-session  It is called expired if, and only if, it has ended. No member goes on answering without renewing it.
//
// That it does not end before its time is ModelChecker's. Owned by Client. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>

#include "sim/workloads/zookeeper/watch_checker.h"

namespace quorate::sim::zookeeper {

class SessionChecker {
 public:
  explicit SessionChecker(const Model& model) : model_(model), watches_(model.znodes()) {}

  void OnConnectRequest() { ended_before_connect_ = id_ && Deadline() == 0; }
  Verdict OnConnected(SessionId id, std::uint64_t timeout_ns);
  Verdict OnExpired();
  void OnSent(Request request);
  Verdict OnFrame(std::string_view frame, std::uint64_t now_ns);
  Verdict OnDisconnected() { return watches_.OnDisconnected(last_zxid_, model_.revision()); }

  SessionId id() const { return id_; }  // 0 before the first welcome
  Revision last_zxid() const { return last_zxid_; }
  std::size_t unanswered() const { return unanswered_.size(); }
  const WatchChecker& watches() const { return watches_; }

 private:
  Verdict CheckAnswer(const Request& request, Revision zxid, std::string_view answer);
  Verdict CheckRenewed(std::uint64_t now_ns);
  Verdict CheckUnanswered();
  const ZnodeModel::Write* TakeAppliedWrite(const Request& write);  // null: it is not the next of the log
  std::uint64_t Deadline() const;                                   // 0: it has ended

  const Model& model_;
  WatchChecker watches_;
  SessionId id_;
  std::uint64_t timeout_ns_ = 0;
  bool ended_before_connect_ = false;
  Revision last_zxid_ = 0;
  std::deque<Request> unanswered_;
  std::size_t matched_writes_ = 0;                   // of the model's writes, those that are matched with requests
  std::uint64_t answered_ns_ = 0, deadline_ns_ = 0;  // of the last answer, and as it was then
  std::uint64_t served_ns_ = 0;                      // since the deadline last moved
};

}  // namespace quorate::sim::zookeeper
