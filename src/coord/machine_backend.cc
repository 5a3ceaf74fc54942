#include "coord/machine_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/lifetime_guard.h"
#include "coord/errors.h"
#include "coord/kv/txn_cost.h"
#include "coord/tree_reads.h"
#include "coord/txn/participant.h"
#include "store/sweeper.h"

namespace quorate::coord {
namespace {

// Limits the retries of a command that is refused because users or roles changed while it was in flight. A retry is
// safe, because the refused command had no effect.
constexpr int kAttemptsMax = 5;
constexpr std::uint64_t kTokenRenewalDivisor = 10;  // A token is renewed after a tenth of its TTL.
// An idle group logs its time only every 10 s, so a token with a short TTL could expire before it seems to have aged.
constexpr std::uint64_t kTokenEndsSoonMs = 30'000;

// Returns true if the credential resolves to a new Identity when the auth revision changes.
bool FollowsAuthRevision(const Credential& credential) {
  return std::holds_alternative<UserCredential>(credential) || std::holds_alternative<TokenCredential>(credential);
}

using AnswerCallback = std::function<void(Result<Answer>)>;

// Returns whether the answer shows something that a long command may have changed in part. A CancelAwaitTicket must not
// overtake its AwaitTicket.
bool ShowsState(const Query& query) {
  return std::visit(
      []<class Kind>(const Kind&) {
        return std::is_same_v<Kind, RangeQuery> || std::is_same_v<Kind, TxnQuery> || std::is_same_v<Kind, PartQuery> ||
               std::is_same_v<Kind, HashQuery> || std::is_same_v<Kind, LeaseQuery> ||
               std::is_same_v<Kind, LeasesQuery> || std::is_same_v<Kind, TokenQuery> ||
               std::is_same_v<Kind, LocksQuery> || std::is_same_v<Kind, AwaitTicket> ||
               std::is_same_v<Kind, CancelAwaitTicket>;
      },
      query);
}

bool IsLinearizableMultiKeyRead(const Query& query) {
  if (const auto* request = std::get_if<RangeQuery>(&query)) {
    return !request->range.end.empty() && !request->serializable && request->range.revision <= 0;
  }
  const auto* request = std::get_if<TxnQuery>(&query);
  return request != nullptr && !request->serializable;
}

// Checks against this replica's state the permissions that apply will check again.
Status CheckPermissionsEarly(const Machine& machine, const Identity& identity, const Command& command) {
  const Access& access = machine.access();
  if (access.open() || command.envelope.session) return {};  // A session's sequence must advance in the log.
  if (command.envelope.force) RETURN_IF_ERROR(access.CheckAdmin(identity));
  return access.CheckCommand(identity, Plan(command.body));
}

Status CheckCost(const Machine& machine, const CommandBody& body) {
  const auto* txn = std::get_if<TxnRequest>(&body);
  return txn == nullptr ? Status() : CheckTxnCost(machine, *txn);
}

// Builds an outcome like that of a command refused at apply, so that callers know that the command had no effect.
CommandOutcome EarlyRefusal(const Machine& machine, const Command& command, Status error) {
  CommandOutcome outcome;
  outcome.kind = command.body.index();
  outcome.status = std::move(error);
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

// Reads a range that may be too large for a command. A count-only command finds a revision at which no transaction
// locks the range, and the range is then read at that revision outside the log.
void ReadAtUnlockedRevision(Backend& backend, const LifetimeGuard::Token& alive, const RequestContext& context,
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
        return backend.Read(context, Query(query), done);  // The revision was compacted in the meantime.
      }
      if (answer.ok()) answer->revision = at;
      done(std::move(answer));
    });
  });
}

}  // namespace

// ---- Authentication and authorization

Result<Identity> MachineBackend::Identify(const Credential& credential) {
  if (const auto* known = std::get_if<Identity>(&credential)) return *known;
  const Auth& auth = machine().auth();
  if (const auto* user = std::get_if<UserCredential>(&credential)) return Identity{user->name, auth.revision()};
  Result<Identity> found = errors::InvalidAuthToken();
  if (const auto* token = std::get_if<TokenCredential>(&credential)) found = IdentifyToken(*token);
  if (!found.ok() && !auth.enabled()) return Identity();  // Without auth, an invalid token is ignored.
  return found;
}

Result<Identity> MachineBackend::IdentifyToken(const TokenCredential& token) {
  const Tokens::Token* found = machine().FindToken(token.index, token.secret_digest);
  if (found == nullptr) return errors::InvalidAuthToken();

  const std::uint64_t left_ms = machine().TokenLifeLeftMs(*found);
  const bool has_aged = left_ms + found->ttl_ms / kTokenRenewalDivisor <= found->ttl_ms;
  if (has_aged || left_ms <= kTokenEndsSoonMs) OnTokenUsed(token.index, found->ttl_ms);
  return Identity{found->user, machine().auth().revision()};
}

MachineBackend::AuthDecision MachineBackend::Authorize(const Credential& credential, Privilege right) {
  const auto* token = std::get_if<TokenCredential>(&credential);
  const bool token_not_applied =
      token != nullptr && token->index > machine().applied();  // The token was issued very recently.
  const bool strict =
      right == Privilege::kStrictUser || right == Privilege::kStrictAdmin || right == Privilege::kBackup;
  if (strict && !machine().auth().enabled()) {
    const Status refusal(
        StatusCode::kPermissionDenied,
        "quorate: permission denied: users are not enabled in this space, so it admits only the certificate of root");
    return {{refusal}, /*is_final=*/false};
  }
  const bool may_decide = !token_not_applied || right == Privilege::kNameOnly;
  if (!machine().auth().enabled()) return {{}, may_decide};
  const Result<Identity> identity = Identify(credential);
  if (right == Privilege::kNone || right == Privilege::kNameOnly)
    return {{Status(), identity.ok() ? identity->principal : ""}, may_decide};
  if (!identity.ok()) return {{identity.status()}, may_decide};
  const Access& access = machine().access();
  const bool takes_backups = right == Privilege::kBackup && machine().auth().HasRole(identity->principal, kBackupRole);
  const bool any_user = right == Privilege::kUser || right == Privilege::kStrictUser || takes_backups;
  const Status permission = any_user ? access.CheckUser(*identity) : access.CheckAdmin(*identity);
  return {{permission, identity->principal}, permission.ok() && may_decide};
}

void MachineBackend::Admit(const RequestContext& context, Privilege right, std::function<void(AuthResult)> done) {
  AuthDecision decision = Authorize(context.who, right);
  if (decision.is_final) return done(std::move(decision.result));
  ReadBarrier(context, lifetime_.Guard([this, credential = context.who, right,
                                        done = std::move(done)](const Status& barrier_status) {
    done(barrier_status.ok() ? Authorize(credential, right).result : AuthResult{barrier_status});
  }));
}

// ---- Writes

void MachineBackend::Propose(const RequestContext& context, Command&& command, Done done) {
  ProposeWithRetry(context, std::move(command), kAttemptsMax, /*caught_up=*/false, std::move(done));
}

void MachineBackend::ProposeWithRetry(const RequestContext& context, Command&& command, int attempts, bool caught_up,
                                      Done&& done) {
  const Result<Identity> identity = Identify(context.who);
  if (!identity.ok()) return Post([done = std::move(done), status = identity.status()] { done(status); });
  Status refusal = CheckPermissionsEarly(machine(), *identity, command);
  if (!refusal.ok() && !caught_up) {  // This member may not yet have applied a grant.
    return ReadBarrier(context, [this, context, command = std::move(command), attempts, done = std::move(done),
                                 alive = lifetime_.token()](const Status& barrier_status) mutable {
      if (!barrier_status.ok()) return done(barrier_status);
      if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
      ProposeWithRetry(context, std::move(command), attempts, /*caught_up=*/true, std::move(done));
    });
  }
  if (refusal.ok()) refusal = CheckCost(machine(), command.body);
  if (!refusal.ok()) {
    return Post(
        [done = std::move(done), outcome = EarlyRefusal(machine(), command, std::move(refusal))] { done(outcome); });
  }
  if (attempts > 1 && FollowsAuthRevision(context.who) && machine().auth().enabled()) {
    done = [this, context, retry = std::make_shared<Command>(command), attempts, done = std::move(done),
            alive = lifetime_.token()](Result<CommandOutcome> outcome) mutable {
      const bool auth_revision_old = outcome.ok() && outcome->status.reason() == Reason::kAuthRevisionOld;
      if (!auth_revision_old || alive.expired()) return done(std::move(outcome));
      ProposeWithRetry(context, std::move(*retry), attempts - 1, /*caught_up=*/false, std::move(done));
    };
  }
  ProposeAs(*identity, context, std::move(command), std::move(done));
}

// ---- Reads

void MachineBackend::Read(const RequestContext& context, Query&& query, std::function<void(Result<Answer>)> done) {
  if (machine().is_applying_long_command() && ShowsState(query)) {
    machine().AfterLongCommand(
        [this, context, query = std::move(query), done = std::move(done), alive = lifetime_.token()]() mutable {
          if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
          Read(context, std::move(query), std::move(done));
        });
    return;
  }

  if (IsLinearizableMultiKeyRead(query)) {
    // The read may wait for intent locks or for the disk. A transaction that locks one of the keys meanwhile may be
    // committed already, and the read could show a later write to another key without it. Waiting again could starve
    // the read, so it is repeated through the log.
    done = [this, context, query, start_index = machine().applied(), done = std::move(done),
            alive = lifetime_.token()](Result<Answer> answer) mutable {
      const bool newly_locked = answer.ok() && !alive.expired() && machine().applied() != start_index &&
                                !machine().participant().BlockersOf(ServerIdentity(), query).empty();
      if (!newly_locked) return done(std::move(answer));
      if (auto* txn = std::get_if<TxnQuery>(&query))
        return ReadInLog(*this, context, std::move(txn->txn), std::move(done));
      ReadAtUnlockedRevision(*this, alive, context, std::get<RangeQuery>(query), done);
    };
  }
  if (!machine().participant().idle()) return ReadWhenUnlocked(context, std::move(query), std::move(done));
  ReadNow(context.who, std::move(query), std::move(done));
}

void MachineBackend::ReadWhenUnlocked(const RequestContext& context, Query&& query, ReadCallback&& done) {
  const Result<Identity> identity = Identify(context.who);
  if (!identity.ok()) return done(identity.status());
  const std::vector<cross_space::AttemptId> holders = machine().participant().BlockersOf(*identity, query);
  if (holders.empty()) return ReadNow(*identity, std::move(query), std::move(done));
  WaitForTransactions(
      holders, context.deadline_ns, machine().participant().LockedError(holders.back()),
      [this, context, query = std::move(query), done = std::move(done)](const Status& wait_status) mutable {
        wait_status.ok() ? ReadNow(context.who, std::move(query), std::move(done)) : done(wait_status);
      });
}

void MachineBackend::ReadNow(const Credential& credential, Query&& query, ReadCallback&& done) {
  if (machine().is_applying_long_command() && ShowsState(query)) {  // It began while the read waited for a lock.
    Read({.who = credential}, std::move(query), std::move(done));
    return;
  }

  const auto run = [&](const Identity& identity) {
    is_starting_read_ = true;
    std::visit([&](auto& request) { RunQuery(identity, std::move(request), std::move(done)); }, query);
    is_starting_read_ = false;
  };
  if (const auto* known = std::get_if<Identity>(&credential)) return run(*known);  // Usually the anonymous identity.
  const Result<Identity> identity = Identify(credential);
  identity.ok() ? run(*identity) : done(identity.status());
}

WorkTimes MachineBackend::ReadTimesSince(std::uint64_t start_ns, std::uint64_t sliced_work_ns) const {
  const std::uint64_t elapsed_ns = NowNs() - start_ns;
  const std::uint64_t work_ns = is_starting_read_ ? elapsed_ns : std::min(sliced_work_ns, elapsed_ns);
  return {.apply_ns = work_ns, .disk_ns = elapsed_ns - work_ns};
}

template <class Response>
std::function<void(Result<Response>)> MachineBackend::WithRevision(ReadCallback&& done) {
  return [this, done = std::move(done)](Result<Response> response) {
    if (!response.ok()) return done(response.status());
    done(Answer{machine().revision(), *std::move(response)});
  };
}

template <class QueryType>
void MachineBackend::RunQuery(const Identity& identity, QueryType&& query, ReadCallback&& done) {
  Result<AnswerBody> body = EvaluateQuery(identity, query);
  if (!body.ok()) return done(body.status());
  done(Answer{machine().revision(), *std::move(body)});
}

std::string MachineBackend::PageEndOf(const RangeQuery& query) {
  const PageLimits& limits = query.page;
  if (limits.keys == 0 || query.range.end.empty()) return {};
  if (query.range.count_only) return machine().FindCountChunkEnd(query.range, limits.keys);
  return machine().StopOf(query.range, limits.keys, limits.bytes);
}

void MachineBackend::RunQuery(const Identity& identity, RangeQuery&& query, ReadCallback&& done) {
  if (query.response_bytes_max != 0) {
    const std::uint64_t bytes = machine().ReadBytes(query.range);
    const bool is_too_large = bytes > query.response_bytes_max;
    if (is_too_large && machine().access().CheckRead(identity, query.range.key, query.range.end).ok()) {
      done(Answer{machine().revision(), bytes});
      return;
    }
  }

  // Most reads find their one key in memory, and need no callback that outlives this call.
  const std::uint64_t start_ns = NowNs();
  if (query.range.end.empty() && query.cursor == nullptr) {
    if (std::optional<Result<RangeResponse>> read = machine().ReadRangeIfInMemory(identity, query.range)) {
      if (read->ok()) {
        done(Answer{machine().revision(), RangeAnswer{**std::move(read), {}}, ReadTimesSince(start_ns)});
      } else {
        done(read->status());
      }
      return;
    }
  }

  std::string next_key = PageEndOf(query);
  ListPage page{std::move(query.cursor), std::nullopt};
  if (!next_key.empty()) {
    const Status permission = machine().access().CheckRead(identity, query.range.key, query.range.end);
    if (!permission.ok()) return done(permission);
    if (query.single_page_only) return done(Answer{machine().revision(), RangeAnswer{{}, std::move(next_key)}});
    page.list_end = std::exchange(query.range.end, next_key);
  }

  auto on_read = [this, start_ns, next_key = std::move(next_key), done = std::move(done)](Result<Answer> read) mutable {
    if (read.ok()) {
      std::get<RangeAnswer>(read->body).next_key = std::move(next_key);
      read->times = ReadTimesSince(start_ns, read->times.apply_ns);
    }
    done(std::move(read));
  };
  machine().ReadRange(identity, std::move(query.range), std::move(on_read), std::move(page));
}

void MachineBackend::RunQuery(const Identity& identity, TxnQuery&& query, ReadCallback&& done) {
  Status refusal = machine().access().CheckReadTxn(identity, query.txn);
  if (refusal.ok()) refusal = CheckTxnCost(machine(), query.txn);
  if (!refusal.ok()) return done(refusal);
  machine().ReadTxn(identity, std::move(query.txn),
                    [this, start_ns = NowNs(), done = std::move(done)](Result<Answer> read) {
                      if (read.ok()) read->times = ReadTimesSince(start_ns, read->times.apply_ns);
                      done(std::move(read));
                    });
}

void MachineBackend::RunQuery(const Identity& identity, PartQuery&& query, ReadCallback&& done) {
  machine().ReadPart(identity, query, WithRevision<PartReply>(std::move(done)));
}

void MachineBackend::RunQuery(const Identity&, HashQuery&& query, ReadCallback&& done) {
  machine().ReadHash(query.revision, WithRevision<HashKv>(std::move(done)));
}

// An unauthorized request gets size 0. It is not refused here, because a refusal may need a read barrier.
Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& identity, const SizeQuery& query) {
  const Access& access = machine().access();
  if (const auto* request = std::get_if<RangeQuery>(&query.request)) {
    const bool reads_nothing = !access.CheckRead(identity, request->range.key, request->range.end).ok() ||
                               (request->single_page_only && !PageEndOf(*request).empty());
    return AnswerBody(reads_nothing ? 0 : machine().ReadBytes(request->range));
  }
  const CommandBody& body = *std::get<std::shared_ptr<const CommandBody>>(query.request);
  if (!access.CheckCommand(identity, Plan(body)).ok()) return AnswerBody(std::uint64_t{0});
  RETURN_IF_ERROR(CheckCost(machine(), body));
  RETURN_IF_ERROR(machine().CheckReadBytes(body));
  return AnswerBody(machine().ReadBytes(body));
}

void MachineBackend::ReadTrees(std::function<Result<AnswerBody>(const Machine&)> read, ReadCallback&& done) {
  const auto body = std::make_shared<Result<AnswerBody>>(AnswerBody());
  Machine& state = machine();
  state.tree_reads().Run([&state, body, read = std::move(read)] { *body = read(state); },
                         [&state, body, done = std::move(done)](const Status& status) {
                           if (status.ok() && body->ok()) {
                             done(Answer{state.revision(), *std::move(*body)});
                           } else {
                             done(status.ok() ? body->status() : status);
                           }
                         });
}

void MachineBackend::RunQuery(const Identity& identity, LeaseQuery&& query, ReadCallback&& done) {
  if (!query.with_keys) {
    const Status allowed = machine().access().CheckUser(identity);
    allowed.ok() ? done(Answer{machine().revision(), machine().Lease(query.id, false)}) : done(allowed);
    return;
  }

  auto read = [identity, id = query.id](const Machine& state) -> Result<AnswerBody> {
    RETURN_IF_ERROR(state.access().CheckLeaseKeys(identity, id));
    return AnswerBody(state.Lease(id, /*with_keys=*/true));
  };
  ReadTrees(std::move(read), std::move(done));
}

void MachineBackend::RunQuery(const Identity& identity, LeasesQuery&&, ReadCallback&& done) {
  auto read = [identity](const Machine& state) -> Result<AnswerBody> {
    RETURN_IF_ERROR(state.access().CheckAllLeases(identity));
    return AnswerBody(state.Leases());
  };
  ReadTrees(std::move(read), std::move(done));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const MembersQuery&) {
  return AnswerBody(members());
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const StatusQuery&) {
  return AnswerBody(StatusInfo{machine().size_bytes(), machine().alarms(), problems(), {}, machine().contents()});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const RemovalQuery& query) {
  return AnswerBody(std::uint64_t{machine().IsRemoving(query.revision)});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const DefragmentQuery& query) {
  store::Sweeper& sweeper = machine().sweeper();
  if (query.starts) sweeper.Defragment();
  return AnswerBody(std::uint64_t{sweeper.is_defragmenting()});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const AuthQuery&) {
  return AnswerBody(AuthState{machine().auth().enabled(), machine().auth().revision()});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& identity, const UserQuery& query) {
  if (identity.principal != query.name) RETURN_IF_ERROR(machine().access().CheckAdmin(identity));
  const Auth::User* user = machine().auth().FindUser(query.name);
  if (user == nullptr) return errors::UserNotFound();
  return AnswerBody(UserRecord{{}, user->no_password, user->roles});
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& identity, const RoleQuery& query) {
  const Auth& auth = machine().auth();
  if (!auth.HasRole(identity.principal, query.name)) RETURN_IF_ERROR(machine().access().CheckAdmin(identity));
  const auto found = auth.roles().find(query.name);
  if (found == auth.roles().end()) return errors::RoleNotFound();
  if (query.name == kRootName) return AnswerBody(RoleRecord{{Permission::Type::kReadWrite, {}, std::string(1, '\0')}});
  return AnswerBody(found->second);
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& identity, const NamesQuery& query) {
  RETURN_IF_ERROR(machine().access().CheckAdmin(identity));
  Names names;
  const auto list = [&names](const auto& all) {
    for (const auto& [name, record] : all) names.push_back(name);
  };
  query.type == NamesQuery::Type::kUsers ? list(machine().auth().users()) : list(machine().auth().roles());
  return AnswerBody(std::move(names));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const PasswordQuery& query) {
  const Auth& auth = machine().auth();
  if (!auth.enabled()) return errors::AuthNotEnabled();
  const Auth::User* user = auth.FindUser(query.user);
  return AnswerBody(PasswordInfo{auth.revision(), user == nullptr ? std::nullopt : std::optional(*user)});
}

// An open-ended range needs a permission that is open-ended too. Permissions for all existing keys are not enough.
Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity& identity, const MayReadQuery& query) {
  RETURN_IF_ERROR(machine().access().CheckRead(identity, query.key, query.end));
  return AnswerBody();
}

// ---- Locks

void MachineBackend::RunQuery(const Identity& identity, TokenQuery&& query, ReadCallback&& done) {
  WithRevision<TokenInfo>(std::move(done))(machine().locks().CheckToken(identity, query));
}

void MachineBackend::RunQuery(const Identity& identity, LocksQuery&& query, ReadCallback&& done) {
  WithRevision<LockList>(std::move(done))(machine().locks().List(identity, query));
}

void MachineBackend::RunQuery(const Identity& identity, AwaitTicket&& query, ReadCallback&& done) {
  machine().locks().Await(identity, std::move(query), WithRevision<TicketState>(std::move(done)));
}

Result<AnswerBody> MachineBackend::EvaluateQuery(const Identity&, const CancelAwaitTicket& stop) {
  machine().locks().CancelAwait(stop);
  return AnswerBody();
}

// ---- Watches

WatchHandle MachineBackend::Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                                  std::function<void(Result<Revision>)> created) {
  if (machine().auth().enabled()) {
    const Result<Identity> identity = Identify(context.who);
    const Status permission =
        identity.ok() ? machine().access().CheckRead(*identity, request.key, request.end) : identity.status();
    if (!permission.ok()) {
      created(permission);
      return 0;
    }
  }
  // The server itself only restarts a watch that a client already has.
  const auto* known = std::get_if<Identity>(&context.who);
  const bool is_restart = known != nullptr && known->auth_revision == ServerIdentity().auth_revision;
  if (!is_restart && !machine().watches().ReserveMemoryFor(request)) {
    created(errors::TooManyRequests());
    return 0;
  }

  const Revision revision = machine().revision();
  const bool needs_history = request.start_revision > 0 && request.start_revision <= revision;
  const WatchHandle watch = machine().watches().Add(std::move(request), sink);
  created(revision);
  if (needs_history) ResumeWatches();
  return watch;
}

void MachineBackend::AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) {
  const WatchHub& hub = machine().watches();
  const bool all_synced =
      std::all_of(watches.begin(), watches.end(), [&hub](WatchHandle watch) { return hub.Synced(watch); });
  done(all_synced ? std::optional(machine().revision()) : std::nullopt);
}

}  // namespace quorate::coord
