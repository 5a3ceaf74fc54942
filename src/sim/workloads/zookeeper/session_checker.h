// SessionChecker compares everything that one ZooKeeper session receives, over all of its connections, with the model.
// It implements three checkers:
// - `zk-order`: Responses arrive in request order, and their zxids never decrease. The applied writes of a connection
//   are a prefix of those it sent, and none is applied after the next connection is established. No read sees a later
//   write of the session. A sync covers everything that any member had applied when it was sent.
// - `zk-answer`: Each response equals, byte for byte, the model's response at that zxid.
// - `zk-session`: The session is reported as expired if and only if it has ended. No member keeps serving the session
//   without renewing it.
//
// ModelChecker verifies that the session does not expire early. Not thread-safe.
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

  SessionId id() const { return id_; }  // Zero before the first successful connect.
  Revision last_zxid() const { return last_zxid_; }
  std::size_t unanswered() const { return unanswered_.size(); }
  const WatchChecker& watches() const { return watches_; }

 private:
  Verdict CheckAnswer(const Request& request, Revision zxid, std::string_view answer);
  Verdict CheckRenewed(std::uint64_t now_ns);
  Verdict CheckUnanswered();
  const ZnodeModel::Write* TakeAppliedWrite(const Request& write);  // Null if `write` is not the next applied write.
  std::uint64_t Deadline() const;                                   // Zero if the session has ended.

  const Model& model_;
  WatchChecker watches_;
  SessionId id_;
  std::uint64_t timeout_ns_ = 0;
  bool ended_before_connect_ = false;
  Revision last_zxid_ = 0;
  std::deque<Request> unanswered_;
  std::size_t matched_writes_ = 0;                // How many of the model's writes are matched to requests.
  std::uint64_t answered_ns_ = 0, renewals_ = 0;  // The time of the last response, and the renewals until then.
  std::uint64_t served_ns_ = 0;                   // Time served since the last renewal.
};

}  // namespace quorate::sim::zookeeper
