#include "coord/machine_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "coord/errors.h"
#include "coord/kv/txn_cost.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace {

// Who was refused because users or roles changed meanwhile asks again as who they are now: nothing was executed.
constexpr int kAttemptsMax = 5;
constexpr std::uint64_t kRenewalShare = 10;  // a token is prolonged when a tenth of its life is gone

// Whether it stands for another identity when the auth revision has moved on.
bool MovesOn(const Credential& credential) {
  return std::holds_alternative<UserCredential>(credential) || std::holds_alternative<TokenCredential>(credential);
}

using AnswerCallback = std::function<void(Result<Answer>)>;

bool IsLinearizableReadOfSeveral(const Query& query) {
  if (const auto* request = std::get_if<RangeQuery>(&query)) {
    return !request->range.end.empty() && !request->serializable && request->range.revision <= 0;
  }
  const auto* request = std::get_if<TxnQuery>(&query);
  return request != nullptr && !request->serializable;
}

// The rights that apply will ask for, by this member's state.
Status CheckRightsEarly(const Machine& machine, const Identity& who, const Command& command) {
  const Access& access = machine.access();
  if (access.open() || command.envelope.session) return {};  // A session's command must take its turn in the log.
  if (command.envelope.force) RETURN_IF_ERROR(access.CheckAdmin(who));
  return access.CheckCommand(who, Plan(command.body));
}

Status CheckCost(const Machine& machine, const CommandBody& body) {
  const auto* txn = std::get_if<TxnRequest>(&body);
  return txn == nullptr ? Status() : CheckTxnCost(machine, *txn);
}

// A refusal before the log has the same form as a refusal by apply, so callers know that nothing has happened.
CommandOutcome EarlyRefusal(const Machine& machine, const Command& command, Status why) {
  CommandOutcome outcome;
  outcome.kind = command.body.index();
  outcome.status = std::move(why);
  outcome.revision = machine.revision();
  return outcome;
}

void ReadInLog(Backend& backend, const RequestContext& context, TxnRequest txn, AnswerCallback done) {
  backend.Propose(context, {{}, std::move(txn)}, [done = std::move(done)](Result<CommandOutcome> outcome) {
    if (!outcome.ok()) return done(outcome.status());
    if (!outcome->status.ok()) return done(outcome->status);
    done(Answer{outcome->revision, std::get<TxnResponse>(std::move(outcome->body))});
  });
}

// A range may be of any length: the log only finds a revision at which none of it is held.
void ReadAtFreeRevision(Backend& backend, const std::weak_ptr<const bool>& alive, const RequestContext& context,
                        const RangeQuery& query, const AnswerCallback& done) {
  TxnRequest count;
  count.success.emplace_back(RangeRequest{.key = query.range.key, .end = query.range.end, .count_only = true});
  ReadInLog(backend, context, std::move(count), [=, &backend](const Result<Answer>& counted) {
    if (!counted.ok()) return done(counted.status());
    if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
    RangeQuery pinned = query;
    pinned.range.revision = counted->revision;
    backend.Read(context, std::move(pinned), [=, &backend, at = counted->revision](Result<Answer> answer) {
      if (!alive.expired() && !answer.ok() && answer.status().code() == StatusCode::kOutOfRange) {
        return backend.Read(context, query, done);  // compacted meanwhile
      }
      if (answer.ok()) answer->revision = at;
      done(std::move(answer));
    });
  });
}

}  // namespace

// ---- who asks

Result<Identity> MachineBackend::Identify(const Credential& credential) {
  if (const auto* known = std::get_if<Identity>(&credential)) return *known;
  const Auth& auth = machine().auth();
  if (const auto* user = std::get_if<UserCredential>(&credential)) return Identity{user->name, auth.revision()};
  Result<Identity> found = errors::InvalidAuthToken();
  if (const auto* token = std::get_if<TokenCredential>(&credential)) found = IdentifyToken(*token);
  if (!found.ok() && !auth.enabled()) return Identity();  // nobody asks for it
  return found;
}

Result<Identity> MachineBackend::IdentifyToken(const TokenCredential& token) {
  const Tokens::Token* found = machine().FindToken(token.index, token.secret_digest);
  if (found == nullptr) return errors::InvalidAuthToken();
  const std::uint64_t left_ms = machine().TokenLifeLeftMs(*found);
  if (left_ms + found->ttl_ms / kRenewalShare <= found->ttl_ms) OnTokenUsed(token.index, found->ttl_ms);
  return Identity{found->user, machine().auth().revision()};
}

MachineBackend::Opinion MachineBackend::Authorize(const Credential& credential, Right right) {
  const auto* token = std::get_if<TokenCredential>(&credential);
  const bool ahead = token != nullptr && token->index > machine().applied();  // it was given out a moment ago
  if (right == Right::kNone || !machine().auth().enabled()) return {{}, !ahead};
  const Result<Identity> who = Identify(credential);
  if (!who.ok()) return {who.status(), !ahead};
  const Access& access = machine().access();
  const Status may = right == Right::kUser ? access.CheckUser(*who) : access.CheckAdmin(*who);
  return {may, may.ok() && !ahead};
}

void MachineBackend::Admit(const RequestContext& context, Right right, std::function<void(Status)> done) {
  const Opinion now = Authorize(context.who, right);
  if (now.certain) return done(now.may);
  ReadBarrier(context, [this, credential = context.who, right, done = std::move(done),
                        alive = std::weak_ptr<const bool>(alive_)](const Status& passed) {
    if (alive.expired()) return;
    done(passed.ok() ? Authorize(credential, right).may : passed);
  });
}

// ---- writes

void MachineBackend::Propose(const RequestContext& context, Command command, Done done) {
  ProposeAgain(context, std::move(command), kAttemptsMax, /*caught_up=*/false, std::move(done));
}

void MachineBackend::ProposeAgain(const RequestContext& context, Command&& command, int attempts, bool caught_up,
                                  Done&& done) {
  const Result<Identity> who = Identify(context.who);
  if (!who.ok()) return Post([done = std::move(done), status = who.status()] { done(status); });
  Status refused = CheckRightsEarly(machine(), *who, command);
  if (!refused.ok() && !caught_up) {  // This member may not yet have applied a grant.
    return ReadBarrier(context, [this, context, command = std::move(command), attempts, done = std::move(done),
                                 alive = std::weak_ptr<const bool>(alive_)](const Status& passed) mutable {
      if (!passed.ok()) return done(passed);
      if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
      ProposeAgain(context, std::move(command), attempts, /*caught_up=*/true, std::move(done));
    });
  }
  if (refused.ok()) refused = CheckCost(machine(), command.body);
  if (!refused.ok()) {
    return Post(
        [done = std::move(done), outcome = EarlyRefusal(machine(), command, std::move(refused))] { done(outcome); });
  }
  if (attempts > 1 && MovesOn(context.who) && machine().auth().enabled()) {
    done = [this, context, again = std::make_shared<Command>(command), attempts, done = std::move(done),
            alive = std::weak_ptr<const bool>(alive_)](Result<CommandOutcome> outcome) mutable {
      const bool overtaken = outcome.ok() && ReasonOf(outcome->status) == Reason::kAuthRevisionOld;
      if (!overtaken || alive.expired()) return done(std::move(outcome));
      ProposeAgain(context, std::move(*again), attempts - 1, /*caught_up=*/false, std::move(done));
    };
  }
  ProposeAs(*who, context, std::move(command), std::move(done));
}

// ---- reads

void MachineBackend::Read(const RequestContext& context, Query query, std::function<void(Result<Answer>)> done) {
  if (const auto* call = std::get_if<NodeCall>(&query); call != nullptr && calls_.contains(call->method)) {
    return calls_.at(call->method)(context, call->request, AtRevision<std::string>(std::move(done)));
  }
  if (IsLinearizableReadOfSeveral(query)) {
    // It may wait, for holders or for the disk. A holder that has come meanwhile may be committed, and another of the
    // keys written after it. Waiting again could take for ever; a command gets its turn.
    done = [this, context, query, began = machine().applied(), done = std::move(done),
            alive = std::weak_ptr<const bool>(alive_)](Result<Answer> answer) mutable {
      const bool overtaken = answer.ok() && !alive.expired() && machine().applied() != began &&
                             !machine().participant().ObstaclesOf(ServerIdentity(), query).empty();
      if (!overtaken) return done(std::move(answer));
      if (auto* txn = std::get_if<TxnQuery>(&query))
        return ReadInLog(*this, context, std::move(txn->txn), std::move(done));
      ReadAtFreeRevision(*this, alive, context, std::get<RangeQuery>(query), done);
    };
  }
  if (!machine().participant().idle()) return ReadWhenFree(context, std::move(query), std::move(done));
  ReadNow(context.who, std::move(query), std::move(done));
}

void MachineBackend::ReadWhenFree(const RequestContext& context, Query&& query, DoneReading&& done) {
  const Result<Identity> who = Identify(context.who);
  if (!who.ok()) return done(who.status());
  const std::vector<across::AttemptId> holders = machine().participant().ObstaclesOf(*who, query);
  if (holders.empty()) return ReadNow(*who, std::move(query), std::move(done));
  WaitFor(holders, context.deadline_ns, machine().participant().LockedError(holders.back()),
          [this, context, query = std::move(query), done = std::move(done)](const Status& free) mutable {
            free.ok() ? ReadNow(context.who, std::move(query), std::move(done)) : done(free);
          });
}

void MachineBackend::ReadNow(const Credential& credential, Query&& query, DoneReading&& done) {
  const auto run = [&](const Identity& who) {
    std::visit([&](auto& request) { Run(who, std::move(request), std::move(done)); }, query);
  };
  if (const auto* known = std::get_if<Identity>(&credential)) return run(*known);  // mostly nobody
  const Result<Identity> who = Identify(credential);
  who.ok() ? run(*who) : done(who.status());
}

template <class Response>
std::function<void(Result<Response>)> MachineBackend::AtRevision(DoneReading&& done) {
  return [this, done = std::move(done)](Result<Response> response) {
    if (!response.ok()) return done(response.status());
    done(Answer{machine().revision(), *std::move(response)});
  };
}

template <class QueryType>
void MachineBackend::Run(const Identity& who, QueryType&& query, DoneReading&& done) {
  Result<AnswerBody> body = EvaluateQuery(who, query);
  if (!body.ok()) return done(body.status());
  done(Answer{machine().revision(), *std::move(body)});
}

std::string MachineBackend::RestOf(const RangeQuery& query) {
  const PartLimits& part = query.part;
  if (part.keys == 0 || query.range.end.empty()) return {};
  return machine().StopOf(query.range, part.keys, part.bytes);
}

void MachineBackend::Run(const Identity& who, RangeQuery&& query, DoneReading&& done) {
  std::string rest = RestOf(query);
  if (!rest.empty()) {
    const Status may = machine().access().CheckRead(who, query.range.key, query.range.end);
    if (!may.ok()) return done(may);
    if (query.whole_or_nothing) return done(Answer{machine().revision(), RangeAnswer{{}, std::move(rest)}});
    query.range.end = rest;
  }
  machine().ReadRange(who, query.range,
                      [this, rest = std::move(rest), done = std::move(done)](Result<RangeResponse>&& read) mutable {
                        if (!read.ok()) return done(read.status());
                        done(Answer{machine().revision(), RangeAnswer{*std::move(read), std::move(rest)}});
                      });
}

void MachineBackend::Run(const Identity& who, TxnQuery&& query, DoneReading&& done) {
  Status refused = machine().access().CheckReadTxn(who, query.txn);
  if (refused.ok()) refused = CheckTxnCost(machine(), query.txn);
  if (!refused.ok()) return done(refused);
  machine().ReadTxn(who, query.txn, AtRevision<TxnResponse>(std::move(done)));
}

void MachineBackend::Run(const Identity& who, PartQuery&& query, DoneReading&& done) {
  machine().ReadPart(who, query, AtRevision<PartReply>(std::move(done)));
}

void MachineBackend::Run(const Identity&, HashQuery&& query, DoneReading&& done) {
  machine().ReadHash(query.at, AtRevision<HashKv>(std::move(done)));
}

// An unauthorized request is not weighed. It is not refused here either, because a refusal may need a read barrier.
Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const SizeQuery& query) {
  const Access& access = machine().access();
  if (const auto* request = std::get_if<RangeQuery>(&query.of)) {
    const bool nothing = !access.CheckRead(who, request->range.key, request->range.end).ok() ||
                         (request->whole_or_nothing && !RestOf(*request).empty());
    return AnswerBody(nothing ? 0 : machine().ReadBytes(request->range));
  }
  const CommandBody& body = *std::get<std::shared_ptr<const CommandBody>>(query.of);
  if (!access.CheckCommand(who, Plan(body)).ok()) return AnswerBody(std::uint64_t{0});
  RETURN_IF_ERROR(CheckCost(machine(), body));
  RETURN_IF_ERROR(machine().CheckReadBytes(body));
  return AnswerBody(machine().ReadBytes(body));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const LeaseQuery& query) {
  const Access& access = machine().access();
  RETURN_IF_ERROR(query.with_keys ? access.CheckLeaseKeys(who, query.id) : access.CheckUser(who));
  return AnswerBody(machine().Lease(query.id, query.with_keys));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const LeasesQuery&) {
  RETURN_IF_ERROR(machine().access().CheckAllLeases(who));
  return AnswerBody(machine().Leases());
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const MembersQuery&) {
  return AnswerBody(members());
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const StatusQuery&) {
  return AnswerBody(StatusInfo{machine().size_bytes(), machine().alarms(), problems()});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const AuthQuery&) {
  return AnswerBody(AuthState{machine().auth().enabled(), machine().auth().revision()});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const UserQuery& query) {
  if (who.principal != query.name) RETURN_IF_ERROR(machine().access().CheckAdmin(who));
  const Auth::User* user = machine().auth().FindUser(query.name);
  if (user == nullptr) return errors::UserNotFound();
  return AnswerBody(UserRecord{{}, user->no_password, user->roles});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const RoleQuery& query) {
  const Auth& auth = machine().auth();
  if (!auth.HasRole(who.principal, query.name)) RETURN_IF_ERROR(machine().access().CheckAdmin(who));
  const auto found = auth.roles().find(query.name);
  if (found == auth.roles().end()) return errors::RoleNotFound();
  if (query.name == kRootName) return AnswerBody(RoleRecord{{Permission::Type::kReadWrite, {}, std::string(1, '\0')}});
  return AnswerBody(found->second);
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const NamesQuery& query) {
  RETURN_IF_ERROR(machine().access().CheckAdmin(who));
  Names names;
  const auto list = [&names](const auto& all) {
    for (const auto& [name, record] : all) names.push_back(name);
  };
  query.of == NamesQuery::Of::kUsers ? list(machine().auth().users()) : list(machine().auth().roles());
  return AnswerBody(std::move(names));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const PasswordQuery& query) {
  const Auth& auth = machine().auth();
  if (!auth.enabled()) return errors::AuthNotEnabled();
  const Auth::User* user = auth.FindUser(query.user);
  return AnswerBody(PasswordInfo{auth.revision(), user == nullptr ? std::nullopt : std::optional(*user)});
}

// An open range as such: one permission for a key, or several for all keys that there are, is less.
Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& who, const MayReadQuery& query) {
  RETURN_IF_ERROR(machine().access().CheckRead(who, query.key, query.end));
  return AnswerBody();
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const NodeCall&) {
  return Status::FailedPrecondition("quorate: this is asked in the space default");
}

// ---- locks

void MachineBackend::Run(const Identity& who, TokenQuery&& query, DoneReading&& done) {
  AtRevision<TokenInfo>(std::move(done))(machine().locks().Check(who, query));
}

void MachineBackend::Run(const Identity& who, LocksQuery&& query, DoneReading&& done) {
  AtRevision<LockList>(std::move(done))(machine().locks().List(who, query));
}

void MachineBackend::Run(const Identity& who, AwaitTicket&& query, DoneReading&& done) {
  machine().locks().Await(who, std::move(query), AtRevision<TicketState>(std::move(done)));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const StopAwaiting& stop) {
  machine().locks().Stop(stop);
  return AnswerBody();
}

// ---- watches

WatchHandle MachineBackend::Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                                  std::function<void(Result<Revision>)> created) {
  if (machine().auth().enabled()) {
    const Result<Identity> who = Identify(context.who);
    const Status may = who.ok() ? machine().access().CheckRead(*who, request.key, request.end) : who.status();
    if (!may.ok()) {
      created(may);
      return 0;
    }
  }
  const Revision now = machine().revision();
  const bool history = request.start_revision > 0 && request.start_revision <= now;
  const WatchHandle watch = machine().watches().Add(std::move(request), sink);
  created(now);
  if (history) ResumeWatches();
  return watch;
}

void MachineBackend::AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) {
  const WatchHub& hub = machine().watches();
  const bool all = std::all_of(watches.begin(), watches.end(), [&hub](WatchHandle one) { return hub.Synced(one); });
  done(all ? std::optional(machine().revision()) : std::nullopt);
}

}  // namespace quorate::coord
