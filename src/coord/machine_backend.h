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

namespace cross_space {
struct AttemptId;
}

class MachineBackend : public Backend {
 public:
  void Propose(const RequestContext& context, Command command, std::function<void(Result<CommandOutcome>)> done) final;
  void Read(const RequestContext& context, Query query, std::function<void(Result<Answer>)> done) override;
  void Admit(const RequestContext& context, Privilege right, std::function<void(Status)> done) final;
  WatchHandle Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                    std::function<void(Result<Revision>)> created) final;
  void CancelWatch(WatchHandle watch) final { machine().watches().Cancel(watch); }
  void AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) final;

  // Who answers the NodeCalls of `method`. It judges who asks, unless the frontend has.
  using CallHandler = std::function<void(const RequestContext&, const std::string& request,
                                         std::function<void(Result<std::string>)> done)>;
  void RegisterCallHandler(const std::string& method, CallHandler handler) {
    call_handlers_[method] = std::move(handler);
  }

  virtual Machine& machine() = 0;
  virtual std::vector<MemberInfo> members() const = 0;  // also before there is a table
  virtual std::vector<std::string> problems() const { return {}; }

 protected:
  using Done = std::function<void(Result<CommandOutcome>)>;
  // `who`: as of now.
  virtual void ProposeAs(const Identity& identity, const RequestContext& context, Command&& command, Done&& done) = 0;
  virtual void Post(std::function<void()> task) = 0;
  // `go` once these transactions have ended, or with `why`.
  virtual void WaitForTransactions(const std::vector<cross_space::AttemptId>& /*holders*/,
                                   std::uint64_t /*deadline_ns*/, const Status& error,
                                   const std::function<void(Status)>& resume) {
    resume(error);
  }
  // It is good, and a tenth of its life of `ttl_ms` has passed: it is to be prolonged.
  virtual void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) = 0;

 private:
  struct AuthDecision {
    Status status;
    bool is_final = false;  // whatever this member has not yet heard
  };

  Result<Identity> Identify(const Credential& credential);
  Result<Identity> IdentifyToken(const TokenCredential& token);
  AuthDecision Authorize(const Credential& credential, Privilege right);
  // `caught_up`: a read barrier has passed since the request arrived, so a refusal is not due to lag.
  void ProposeWithRetry(const RequestContext& context, Command&& command, int attempts, bool caught_up, Done&& done);

  Result<AnswerBody> EvaluateQuery(const Identity& identity, const LeaseQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const LeasesQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const MembersQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const StatusQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const AuthQuery&);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const UserQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const RoleQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const NamesQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const PasswordQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const MayReadQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const SizeQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const CancelAwaitTicket& stop);
  static Result<AnswerBody> EvaluateQuery(const Identity& identity, const NodeCall& unserved);
  std::string PageEndOf(const RangeQuery& query);  // where a part of it ends; empty: it is all of it
  using ReadCallback = std::function<void(Result<Answer>)>;
  void ReadNow(const Credential& credential, Query&& query, ReadCallback&& done);
  void ReadWhenUnlocked(const RequestContext& context, Query&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, PartQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, RangeQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, TxnQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, HashQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, TokenQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, LocksQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, AwaitTicket&& query, ReadCallback&& done);
  template <class QueryType>
  void RunQuery(const Identity& identity, QueryType&& query, ReadCallback&& done);
  // `done` with the answer and the revision at which it is given.
  template <class Response>
  std::function<void(Result<Response>)> WithRevision(ReadCallback&& done);

  std::map<std::string, CallHandler> call_handlers_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::coord
