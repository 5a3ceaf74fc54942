#include "sim/checkers/paxos_promises.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "sim/core/core_frame.h"

namespace quorate::sim {
namespace {

using consensus::Ballot;
using consensus::paxos::HeartbeatReply;
using consensus::paxos::Learned;
using consensus::paxos::Phase1a;
using consensus::paxos::Phase1b;
using consensus::paxos::Phase2b;

class RecoveredPromise final : public consensus::Inspector {
 public:
  void Number(std::string_view name, std::uint64_t value) override {
    if (name == "round") ballot.number = value;
    if (name == "promised_to") ballot.owner = ReplicaId(value);
  }
  void Text(std::string_view, std::string_view) override {}

  Ballot ballot;
};

std::string Name(const Ballot& ballot) {
  return std::to_string(ballot.number) + "." + std::to_string(ballot.owner.value);
}

Violation Broken(ReplicaId member, const std::string& what) {
  return {"promise", "member " + std::to_string(member.value) + " " + what};
}

}  // namespace

Verdict PaxosPromises::OnSent(ReplicaId from, const Bytes& frame) {
  const std::optional<Bytes> payload = CorePayload(frame);
  const auto message = payload ? consensus::paxos::DecodeMessage(*payload) : std::nullopt;
  if (!message) return std::nullopt;
  Acceptor& acceptor = acceptors_[from];
  if (const auto* heard = std::get_if<HeartbeatReply>(&message->body)) {
    acceptor.held = std::max(acceptor.held, heard->match);
    acceptor.heard = std::max(acceptor.heard, message->ballot);
    return std::nullopt;  // the only answer that does not wait until its ballot is promised durably
  }
  const auto* report = std::get_if<Phase1b>(&message->body);
  const auto* accepted = std::get_if<Phase2b>(&message->body);
  const auto* learned = std::get_if<Learned>(&message->body);
  const bool asks = std::holds_alternative<Phase1a>(message->body);
  if (!asks && report == nullptr && accepted == nullptr && learned == nullptr) return std::nullopt;
  const bool late = message->ballot < std::max(acceptor.promised, acceptor.heard);
  acceptor.promised = std::max(acceptor.promised, message->ballot);
  if (report != nullptr) return late ? std::nullopt : CheckReport(from, acceptor, *report);
  if (accepted != nullptr) {
    for (const auto& range : accepted->accepted) {
      for (LogIndex slot = std::max(range.first, acceptor.held.Next()); slot <= range.last; slot = slot.Next()) {
        acceptor.accepted.insert(slot);
      }
    }
    acceptor.held = std::max(acceptor.held, accepted->match);
  }
  if (learned != nullptr) acceptor.held = std::max(acceptor.held, learned->match);
  acceptor.accepted.erase(acceptor.accepted.begin(), acceptor.accepted.upper_bound(acceptor.held));
  return std::nullopt;
}

Verdict PaxosPromises::CheckReport(ReplicaId member, const Acceptor& acceptor, const Phase1b& page) {
  const auto is_reported = [&page](LogIndex slot) {
    if (slot < page.from || slot <= page.chosen || (page.next && slot >= page.next)) return true;
    return std::any_of(page.accepted.begin(), page.accepted.end(),
                       [slot](const auto& one) { return one.index == slot; });
  };
  std::optional<LogIndex> missing;
  for (LogIndex slot = std::max(page.chosen.Next(), page.from); slot <= acceptor.held; slot = slot.Next()) {
    if (!is_reported(slot)) missing = slot;
  }
  for (const LogIndex slot : acceptor.accepted) {
    if (!is_reported(slot)) missing = slot;
  }
  if (!missing) return std::nullopt;
  return Broken(member, "has said that it accepted slot " + std::to_string(missing->value) + ", and its 1b from " +
                            std::to_string(page.from.value) + " on, with all chosen to " +
                            std::to_string(page.chosen.value) + ", does not report it");
}

Verdict PaxosPromises::OnStart(ReplicaId member, const consensus::Core& core) const {
  const auto found = acceptors_.find(member);
  if (found == acceptors_.end()) return std::nullopt;
  RecoveredPromise now;
  core.Inspect(now);
  if (now.ballot >= found->second.promised) return std::nullopt;
  return Broken(member, "came back with the promise of " + Name(now.ballot) + "; it had promised " +
                            Name(found->second.promised));
}

}  // namespace quorate::sim
