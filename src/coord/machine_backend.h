// MachineBackend implements the parts of Backend that need only the local state machine: reads, watches, authentication
// and the checks before a proposal. A subclass supplies the access to the log, that is, proposals and read barriers.
// The server's subclass is host::GroupBackend.
//
// All methods run on the space's strand.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "coord/backend.h"
#include "coord/machine.h"

namespace quorate::coord {

namespace cross_space {
struct AttemptId;
}

class MachineBackend : public Backend {
 public:
  void Propose(const RequestContext& context, Command&& command,
               std::function<void(Result<CommandOutcome>)> done) final;
  void Read(const RequestContext& context, Query&& query, std::function<void(Result<Answer>)> done) override;
  void Admit(const RequestContext& context, Privilege right, std::function<void(AuthResult)> done) final;
  WatchHandle Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                    std::function<void(Result<Revision>)> created) final;
  void CancelWatch(WatchHandle watch) final { machine().watches().Cancel(watch); }
  void AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) final;

  virtual Machine& machine() = 0;
  virtual std::vector<MemberInfo> members() const = 0;  // Also valid before the member table exists.
  virtual std::vector<std::string> problems() const { return {}; }

 protected:
  using Done = std::function<void(Result<CommandOutcome>)>;
  // Proposes `command` on behalf of `identity`, which was just resolved from the request's credential.
  virtual void ProposeAs(const Identity& identity, const RequestContext& context, Command&& command, Done&& done) = 0;
  virtual void Post(std::function<void()> task) = 0;
  virtual std::uint64_t NowNs() const { return 0; }  // Used only for Answer::times.
  // Calls `resume` with OK once the transactions in `holders` have finished, or with `error` if the wait is given up.
  // The default implementation does not wait.
  virtual void WaitForTransactions(const std::vector<cross_space::AttemptId>& /*holders*/,
                                   std::uint64_t /*deadline_ns*/, const Status& error,
                                   const std::function<void(Status)>& resume) {
    resume(error);
  }
  // Called when a valid token is used after a tenth of its `ttl_ms`, or shortly before its end. The subclass renews it.
  virtual void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) = 0;

 private:
  struct AuthDecision {
    AuthResult result;
    bool is_final = false;  // False if the decision could change once this replica has caught up.
  };

  Result<Identity> Identify(const Credential& credential);
  Result<Identity> IdentifyToken(const TokenCredential& token);
  AuthDecision Authorize(const Credential& credential, Privilege right);
  // `caught_up`: a read barrier has passed since the request arrived, so a refusal is not due to lag.
  void ProposeWithRetry(const RequestContext& context, Command&& command, int attempts, bool caught_up, Done&& done);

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
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const RemovalQuery& query);
  Result<AnswerBody> EvaluateQuery(const Identity& identity, const DefragmentQuery& query);
  std::string PageEndOf(const RangeQuery& query);  // Returns the end of the first page, or "" if the range fits in one.
  using ReadCallback = std::function<void(Result<Answer>)>;
  void ReadNow(const Credential& credential, Query&& query, ReadCallback&& done);
  void ReadWhenUnlocked(const RequestContext& context, Query&& query, ReadCallback&& done);
  void ReadTrees(std::function<Result<AnswerBody>(const Machine&)> read, ReadCallback&& done);  // See TreeReads.
  void RunQuery(const Identity& identity, PartQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, RangeQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, TxnQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, HashQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, LeaseQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, LeasesQuery&&, ReadCallback&& done);
  void RunQuery(const Identity& identity, TokenQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, LocksQuery&& query, ReadCallback&& done);
  void RunQuery(const Identity& identity, AwaitTicket&& query, ReadCallback&& done);
  template <class QueryType>
  void RunQuery(const Identity& identity, QueryType&& query, ReadCallback&& done);
  WorkTimes ReadTimesSince(std::uint64_t start_ns, std::uint64_t sliced_work_ns = 0) const;
  // Wraps `done` in a callback that adds the current revision to a response.
  template <class Response>
  std::function<void(Result<Response>)> WithRevision(ReadCallback&& done);

  bool is_starting_read_ = false;  // A read that ends while this is set has not waited for the disk.
  LifetimeGuard lifetime_;
};

}  // namespace quorate::coord
