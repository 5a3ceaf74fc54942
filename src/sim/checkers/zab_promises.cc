#include "sim/checkers/zab_promises.h"

#include <algorithm>
#include <optional>
#include <sstream>
#include <string_view>
#include <variant>

#include "sim/core/core_frame.h"

namespace quorate::sim {
namespace {

using consensus::Ballot;
using consensus::zab::Ack;
using consensus::zab::AckEpoch;
using consensus::zab::AckLeader;
using consensus::zab::NewEpoch;

class RecoveredEpochs final : public consensus::Inspector {
 public:
  void Number(std::string_view name, std::uint64_t value) override {
    if (name == "accepted_epoch") accepted = value;
    if (name == "current_epoch") current = value;
    if (name == "last_index") last_index = value;
  }
  void Text(std::string_view, std::string_view) override {}

  std::uint64_t accepted = 0;
  std::uint64_t current = 0;
  std::uint64_t last_index = 0;
};

}  // namespace

Verdict ZabPromises::OnSent(ReplicaId from, ReplicaId to, const Bytes& frame) {
  const std::optional<Bytes> payload = CorePayload(frame);
  const auto message = payload ? consensus::zab::DecodeMessage(*payload) : std::nullopt;
  if (!message) return std::nullopt;
  Follower& follower = followers_[from];
  if (const auto* offer = std::get_if<NewEpoch>(&message->body)) {
    if (offer->secured) secured_.insert({message->epoch.value, from});
  } else if (std::holds_alternative<AckEpoch>(message->body)) {
    const Ballot promised{message->epoch.value, to};
    const bool twice = promised.number == follower.promised.number && promised.owner != follower.promised.owner;
    if (promised.number < follower.promised.number || (twice && !secured_.contains(promised))) {
      std::ostringstream out;
      out << "member " << from.value << " promised epoch " << promised.number << " to " << to.value << ", and epoch "
          << follower.promised.number << " to " << follower.promised.owner.value << " before";
      return Violation{"promise", out.str()};
    }
    follower.promised = promised;
  } else if (std::holds_alternative<AckLeader>(message->body)) {
    if (message->epoch > follower.current) follower.upto = LogIndex();
    follower.current = std::max(follower.current, message->epoch);
  } else if (const auto* ack = std::get_if<Ack>(&message->body)) {
    if (message->epoch == follower.current) follower.upto = std::max(follower.upto, ack->upto);
  }
  return std::nullopt;
}

Verdict ZabPromises::OnStart(ReplicaId member, const consensus::Core& core) const {
  const auto found = followers_.find(member);
  if (found == followers_.end()) return std::nullopt;
  const Follower& told = found->second;
  RecoveredEpochs now;
  core.Inspect(now);
  std::ostringstream out;
  out << "member " << member.value << " came back with acceptedEpoch " << now.accepted << ", currentEpoch "
      << now.current << " and a log to " << now.last_index << "; it had ";
  if (now.accepted < told.promised.number) {
    out << "promised epoch " << told.promised.number;
  } else if (now.current < told.current.value) {
    out << "accepted the history of epoch " << told.current.value;
  } else if (now.current == told.current.value && now.last_index < told.upto.value) {
    out << "acknowledged up to " << told.upto.value;
  } else {
    return std::nullopt;
  }
  return Violation{"promise", out.str()};
}

}  // namespace quorate::sim
