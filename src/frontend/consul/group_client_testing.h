// ScriptedBackend holds proposals and read barriers until a test completes them. Tests only. Not thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "coord/backend.h"
#include "frontend/consul/api_testing.h"

namespace quorate::frontend::consul {

class ScriptedBackend final : public coord::Backend {
 public:
  using Context = coord::RequestContext;

  // Returns the dependencies of `server`, with this backend in place of the real one.
  ApiContext ContextOver(TestApi& server) {
    ApiContext context{*this, server.member.machine->consul(), server.member.executor, server.clock, server.random};
    context.run_in_background = server.api.group().run_in_background;
    return context;
  }

  // These act on the oldest pending proposal or barrier.
  Operations ProposedOperations() const {
    return DecodeOperations(std::get<coord::ChangeConsul>(proposals.at(0).first.body)).value();
  }
  void FailProposal(const Status& error) { TakeCallback(proposals)(error); }
  void CompleteProposal(const Outcome& outcome = {}, const Status& refusal = {}) {
    coord::CommandOutcome applied;
    applied.status = refusal;
    applied.body = EncodeOutcome(outcome);
    TakeCallback(proposals)(std::move(applied));
  }
  void CompleteBarrier(const Status& status = {}) { TakeCallback(barriers)(status); }

  void Propose(const Context&, coord::Command&& command,
               std::function<void(Result<coord::CommandOutcome>)> done) override {
    proposals.emplace_back(std::move(command), std::move(done));
  }
  void ReadBarrier(const Context& context, std::function<void(Status)> done) override {
    barriers.emplace_back(context, std::move(done));
  }
  coord::ClusterView cluster() const override {
    coord::ClusterView view;
    view.self = host::kSelf;
    if (has_leader) view.leader = host::kSelf;
    return view;
  }

  void Read(const Context&, coord::Query&&, std::function<void(Result<coord::Answer>)>) override {}
  void Admit(const Context&, coord::Privilege, std::function<void(coord::AuthResult)>) override {}
  coord::WatchHandle Watch(const Context&, coord::WatchRequest, coord::WatchSink*,
                           std::function<void(Result<Revision>)>) override {
    return {};
  }
  void CancelWatch(coord::WatchHandle) override {}
  void AskProgress(std::vector<coord::WatchHandle>, std::function<void(std::optional<Revision>)>) override {}
  void ResumeWatches() override {}
  void MoveLeader(const Context&, ReplicaId, std::function<void(Status)>) override {}
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat) override {
    return Status::Unavailable("no snapshots");
  }

  bool has_leader = true;
  std::deque<std::pair<coord::Command, std::function<void(Result<coord::CommandOutcome>)>>> proposals;
  std::deque<std::pair<Context, std::function<void(Status)>>> barriers;

 private:
  template <class Argument, class Callback>
  static Callback TakeCallback(std::deque<std::pair<Argument, Callback>>& pending) {
    Callback done = std::move(pending.at(0).second);
    pending.pop_front();
    return done;
  }
};

}  // namespace quorate::frontend::consul
