// MachineBackend: the half of a Backend that needs the state alone: reads, watches, and who asks. What is left to the
// other half is how a command reaches the log.
//
// host::GroupBackend is the real one. Thread rule: the group's executor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coord/backend.h"
#include "coord/machine.h"

namespace quorate::coord {

namespace across {
struct AttemptId;
}

class MachineBackend : public Backend {
 public:
  void Propose(const RequestContext& context, Command command, std::function<void(Result<CommandOutcome>)> done) final;
  void Read(const RequestContext& context, Query query, std::function<void(Result<Answer>)> done) override;
  void Admit(const RequestContext& context, Right right, std::function<void(Status)> done) final;
  WatchHandle Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                    std::function<void(Result<Revision>)> created) final;
  void CancelWatch(WatchHandle watch) final { machine().watches().Cancel(watch); }
  void AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) final;

  // Who answers the NodeCalls of `method`. It judges who asks, unless the frontend has.
  using CallHandler = std::function<void(const RequestContext&, const std::string& request,
                                         std::function<void(Result<std::string>)> done)>;
  void ServeCalls(const std::string& method, CallHandler handler) { calls_[method] = std::move(handler); }

  virtual Machine& machine() = 0;
  virtual std::vector<MemberInfo> members() const = 0;  // also before there is a table
  virtual std::vector<std::string> problems() const { return {}; }

 protected:
  using Done = std::function<void(Result<CommandOutcome>)>;
  // `who`: as of now.
  virtual void ProposeAs(const Identity& who, const RequestContext& context, Command&& command, Done&& done) = 0;
  virtual void Post(std::function<void()> task) = 0;
  // `go` once these transactions have ended, or with `why`.
  virtual void WaitFor(const std::vector<across::AttemptId>& /*holders*/, std::uint64_t /*deadline_ns*/,
                       const Status& why, const std::function<void(Status)>& go) {
    go(why);
  }
  // It is good, and a tenth of its life of `ttl_ms` has passed: it is to be prolonged.
  virtual void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) = 0;

 private:
  struct Opinion {
    Status may;
    bool certain = false;  // whatever this member has not yet heard
  };

  Result<Identity> Identify(const Credential& credential);
  Result<Identity> IdentifyToken(const TokenCredential& token);
  Opinion Authorize(const Credential& credential, Right right);
  // `caught_up`: a read barrier has passed since the request arrived, so a refusal is not due to lag.
  void ProposeAgain(const RequestContext& context, Command&& command, int attempts, bool caught_up, Done&& done);

  Result<AnswerBody> EvaluateQuery(const Identity& who, const LeaseQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const LeasesQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const MembersQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const StatusQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const AuthQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const UserQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const RoleQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const NamesQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const PasswordQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const MayReadQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const SizeQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& who, const StopAwaiting& stop);
  static Result<AnswerBody> EvaluateQuery(const Identity& who, const NodeCall& unserved);
  std::string RestOf(const RangeQuery& query);  // where a part of it ends; empty: it is all of it
  using DoneReading = std::function<void(Result<Answer>)>;
  void ReadNow(const Credential& credential, Query&& query, DoneReading&& done);
  void ReadWhenFree(const RequestContext& context, Query&& query, DoneReading&& done);
  void Run(const Identity& who, PartQuery&& query, DoneReading&& done);
  void Run(const Identity& who, RangeQuery&& query, DoneReading&& done);
  void Run(const Identity& who, TxnQuery&& query, DoneReading&& done);
  void Run(const Identity& who, HashQuery&& query, DoneReading&& done);
  void Run(const Identity& who, TokenQuery&& query, DoneReading&& done);
  void Run(const Identity& who, LocksQuery&& query, DoneReading&& done);
  void Run(const Identity& who, AwaitTicket&& query, DoneReading&& done);
  template <class QueryType>
  void Run(const Identity& who, QueryType&& query, DoneReading&& done);
  // `done` with the answer and the revision at which it is given.
  template <class Response>
  std::function<void(Result<Response>)> AtRevision(DoneReading&& done);

  std::map<std::string, CallHandler> calls_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::coord
