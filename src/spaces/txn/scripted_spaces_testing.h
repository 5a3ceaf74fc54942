// ScriptedSpacesTest is a test fixture whose TransactionContext talks to fake spaces, under a clock of its own. The
// cluster only supplies the services of n1, and stands still unless a test runs it.
//
// A request is named by its kind and its group, such as "prepare2". By default it succeeds at once; `script_` can give
// other replies. Trace lists the requests, with "+N" wherever N milliseconds have passed. Not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/space/errors.h"
#include "spaces/cluster_testing.h"
#include "spaces/txn/pending_transaction.h"

namespace quorate::spaces::cross_space {

class ScriptedSpacesTest : public ClusterTest, public coord::SpaceProvider {
 protected:
  using Scripted = Result<std::string>;
  using Script = std::map<std::string, std::vector<Scripted>>;  // The last reply of a request is repeated.

  struct FakeSpace final : coord::Backend {
    using Context = const coord::RequestContext&;
    FakeSpace(ScriptedSpacesTest& owner, GroupId id) : test(owner), group(id) {}

    void Propose(Context context, coord::Command&& command,
                 std::function<void(Result<coord::CommandOutcome>)> done) override {
      test.last_context_ = context;
      const Scripted reply = test.OnCommand(group, test.commands_.emplace_back(std::move(command)).body);
      test.time_.executor.Post([reply, done = std::move(done)] {
        if (IsUnreachable(reply.status())) return done(reply.status());
        coord::CommandOutcome outcome;
        outcome.status = reply.status();
        if (reply.ok()) outcome.body = coord::PartReply{*reply};
        done(std::move(outcome));
      });
    }
    void ReadBarrier(Context, Done done) override {  // Appears in the trace only if it is scripted.
      const bool scripted = test.script_.contains("barrier" + std::to_string(group.value));
      const Status status = scripted ? test.Next("barrier", group).status() : Status();
      test.time_.executor.Post([status, done = std::move(done)] { done(status); });
    }
    void Read(Context context, coord::Query&& query, std::function<void(Result<coord::Answer>)> done) override {
      test.last_context_ = context;
      done(test.OnQuery(group, query));
    }
    coord::ClusterView cluster() const override {
      coord::ClusterView view;
      view.auth_enabled = group != coord::kSystemGroup;
      return view;
    }
    void Admit(Context, coord::Privilege, std::function<void(coord::AuthResult)>) override {}
    coord::WatchHandle Watch(Context, coord::WatchRequest, coord::WatchSink*,
                             std::function<void(Result<Revision>)>) override {
      return {};
    }
    void CancelWatch(coord::WatchHandle) override {}
    void AskProgress(std::vector<coord::WatchHandle>, std::function<void(std::optional<Revision>)>) override {}
    void ResumeWatches() override {}
    void MoveLeader(Context, ReplicaId, Done) override {}
    Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat) override {
      return Status::Internal("unused");
    }
    ScriptedSpacesTest& test;
    const GroupId group;
  };

  void Resolve(const std::string&, std::function<void(Result<GroupId>)>) override {}
  std::shared_ptr<coord::Backend> Find(GroupId group) override {
    ++backends_opened_;
    return std::make_shared<FakeSpace>(*this, group);
  }

  void Log(const std::string& event) {
    const std::uint64_t passed_ms = (time_.now_ns - std::exchange(logged_ns_, time_.now_ns)) / kMillisecond;
    if (!trace_.empty() && passed_ms != 0) trace_.append(" +").append(std::to_string(passed_ms));
    trace_.append(trace_.empty() ? "" : " ").append(event);
  }
  std::string Trace() { return std::exchange(trace_, {}); }
  void Advance(std::uint64_t ms) {
    for (time_.executor.RunDue(); ms > 0; --ms) {
      time_.now_ns += kMillisecond;
      time_.executor.RunFor(kMillisecond);
    }
  }
  template <class T>
  T Await(const Reply<T>& reply) {
    Advance(0);
    for (waited_ms_ = 0; !reply.ready() && waited_ms_ < 10'000; ++waited_ms_) Advance(1);
    return reply.stored->value();
  }

  // The success branch has one response, and the failure branch has none.
  static std::string VoteOf(const ParticipantState& state, bool repeated = false, Revision revision = 5) {
    const BranchResult refused{static_cast<std::uint32_t>(StatusCode::kNotFound), "refused"};
    const bool voting = state.stage == Stage::kPrepared;
    Vote vote{state,
              repeated,
              false,
              revision,
              {0, "", EncodeResponses({coord::PutResponse()})},
              {0, "", EncodeResponses({})}};
    if (voting && state.compares_hold && !state.can_run_success) vote.success = refused;
    if (voting && !state.can_run_failure) vote.failure = refused;
    return Encode(vote);
  }
  static txn::Transaction On(const std::vector<int>& groups, const coord::RequestOp& op = PutOf("k", "v")) {
    txn::Transaction transaction;
    for (const int group : groups) transaction.parts.push_back({std::to_string(group), GroupId(group), {{}, {op}, {}}});
    return transaction;
  }
  // Returns the trace, and the error or the branch with the revision of each part.
  std::string Transact(const txn::Transaction& transaction, Script script = {},
                       const std::function<void(const PendingTransactionPtr&)>& run = RunTransaction) {
    script_ = std::move(script);
    commands_.clear();
    context_.unreachable_spaces.clear();
    const Reply<Result<txn::TransactionResult>> reply;
    Outbox outbox(context_);
    run(PendingTransaction::Create(context_, outbox, transaction, [this, reply](const auto& result) {
      Log("reply");
      reply(result);
    }));
    result_ = Await(reply);
    Advance(1);
    EXPECT_EQ(time_.executor.waiting() + context_.undecided_attempts.size(), 0U);
    if (!result_.ok()) return Trace() + ": " + result_.status().message();
    std::string text = Trace() + (result_->succeeded ? ": success" : ": failure");
    for (const txn::PartResult& part : result_->parts) text.append(" ").append(std::to_string(part.revision));
    return result_->repeated ? text + " repeated" : text;
  }
  AttemptSpec SpecOf(std::size_t command) const {
    return Decode<AttemptSpec>(std::get<coord::PreparePart>(commands_.at(command).body).spec).value();
  }

  const Status held_ = coord::errors::Blocked("held"), denied_ = Status::FailedPrecondition("denied"),
               down_ = Status::Unavailable("down"), deleted_ = coord::errors::SpaceDeleted(),
               lost_ = coord::errors::Make(Reason::kTimedOut, StatusCode::kUnavailable, "lost");
  const std::string ok_ = "as by default", no_ = VoteOf({Stage::kPrepared, false, false, true});
  const std::string id_ = "1700000000000-x", entry_key_ = "quorate/dtx/t/" + id_ + "/02";
  Script script_;
  std::map<std::string, std::string> ledger_ = {{entry_key_, "begun=100 limit=600"}};  // Every key has revision 7.
  std::vector<coord::Command> commands_;
  coord::RequestContext last_context_;
  Result<txn::TransactionResult> result_ = denied_;
  int backends_opened_ = 0, waited_ms_ = 0;
  TestWorld time_;
  host::PeerTable peers_{ReplicaId(1), /*silent_after_ticks=*/1};
  SpaceContext services_{{},
                         NodeId(1),
                         {*node(1).log, node(1), node(1).disk, time_.executor, time_},
                         node(1).store,
                         time_,
                         *node(1).system,
                         {node(1), peers_}};
  TransactionContext context_{services_, *this};
  Outbox outbox_{context_};

 private:
  Scripted Next(const std::string& kind, GroupId group, const std::string& usual = "", const std::string& note = "") {
    const std::string name = kind + std::to_string(group.value);
    Log(name + note);
    if (!script_.contains(name)) return usual;
    std::vector<Scripted>& replies = script_[name];
    const Scripted reply = replies.front();
    if (replies.size() > 1) replies.erase(replies.begin());
    return reply.ok() && *reply == ok_ ? usual : reply;
  }
  // A batch is named after its first step. A space commits at ten times its group id.
  Scripted OnSteps(GroupId group, const std::vector<PartAction>& steps) {
    std::vector<PartActionResult> results;
    results.reserve(steps.size());
    for (const PartAction& step : steps) {
      const ParticipantState state = NextState({Stage::kPrepared, true, true, true}, step.action);
      results.push_back({state, IsCommitted(state.stage) ? static_cast<Revision>(10 * group.value) : 0});
    }
    const Action first = steps.at(0).action;
    const char* finish = std::array{"", "", "success", "failure", "abort"}.at(static_cast<int>(first.outcome));
    return Next(std::array{"", "resolve", "withdraw", "seal", finish, "forget"}.at(static_cast<int>(first.type)), group,
                Encode(results));
  }
  Scripted OnCommand(GroupId group, const coord::CommandBody& body) {
    if (const auto* part = std::get_if<coord::PreparePart>(&body)) {
      const AttemptSpec spec = Decode<AttemptSpec>(part->spec).value();
      EXPECT_TRUE(spec.mode != CommitMode::kClassic || context_.undecided_attempts.contains(spec.attempt));
      const Stage stage = spec.mode == CommitMode::kSingleSpace ? Stage::kCommittedSuccess : Stage::kPrepared;
      return Next("prepare", group, VoteOf({stage, true, true, true}),
                  std::string(spec.may_wait ? "(wait)" : "") + (spec.compares_failed ? "(failed)" : ""));
    }
    if (const auto* steps = std::get_if<coord::ApplyPartActions>(&body))
      return OnSteps(group, Decode<std::vector<PartAction>>(steps->actions).value());
    if (const auto* gate = std::get_if<coord::SetPrepareGate>(&body))
      return Next(gate->closed_ms == 0 ? "open" : "close", group);
    if (std::holds_alternative<coord::ForgetOutcomes>(body)) return Next("expire", group);
    const auto& decision = std::get<coord::PutRequest>(std::get<coord::TxnRequest>(body).success.at(0));
    ledger_[decision.key] = decision.value.ToString();
    return Next("decide", group);
  }
  Result<coord::Answer> OnQuery(GroupId group, const coord::Query& query) {
    if (const auto* txn = std::get_if<coord::TxnQuery>(&query)) {
      RETURN_IF_ERROR(Next("ledger", group).status());
      coord::RangeResponse found;
      for (const coord::RequestOp& op : txn->txn.success) {
        for (const auto& [key, value] : ledger_) {
          if (key.starts_with(std::get<coord::RangeRequest>(op).key))
            found.kvs.push_back({Bytes::Copy(key), Bytes::Copy(value), 7, 7, 1, 0});
        }
      }
      return coord::Answer{7, coord::TxnResponse{true, {found}}};
    }
    const auto read = Decode<PartReadRequest>(std::get<coord::PartQuery>(query).bytes);
    const Scripted reply = !read                ? Next("precheck", group)
                           : read->part.empty() ? Next("list", group, Encode(std::vector<PreparedPartInfo>()))
                           : read->since == 0 ? Next("read", group, VoteOf({Stage::kPrepared, true, true, true, true}))
                                              : Next("reread", group, Encode(Vote{.unchanged = true}));
    RETURN_IF_ERROR(reply.status());
    return coord::Answer{7, coord::PartReply{*reply}};
  }

  std::string trace_;
  std::uint64_t logged_ns_ = 0;
};

}  // namespace quorate::spaces::cross_space
