// Inquiry leads the questions of a node that has no place in its cluster. It has no I/O: the caller sends each question
// to a peer port, and passes the answer back. join_handler.h answers the questions. There are three goals:
//
//  - kFound: an empty founder asks the other founders once, and founds unless one says that the cluster has begun. It
//    then joins, and waits if it has yet to be added. While a peer has the data of another cluster, it keeps asking,
//    because a second cluster would answer in that one's place.
//  - kJoin: it asks the members in turn until one gives it an identity. If a member has its name and address, it asks
//    to replace that member. If all who answer keep refusing, it gives up with their reason.
//  - kBeReplaced: it sends a LossReport every second, until the cluster no longer counts on it.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "lifecycle/join_messages.h"
#include "lifecycle/loss_report.h"

namespace quorate::server {

class Inquiry {
 public:
  enum class Goal : std::uint8_t { kFound, kJoin, kBeReplaced };

  struct Options {
    Goal goal = Goal::kJoin;
    JoinRequest who;
    std::string token;
    ClusterId cluster;  // With `self`, the identity that the node would found, or has lost.
    ReplicaId self;
    std::string data_dir;
    bool never_gives_up = false;   // The node has set its data aside, and waits for its new place.
    bool reports_unknown = false;  // A round in which the members do not know the node ends with kUnknown.
    LossReport loss = {};          // For kBeReplaced.
    // A node that cannot listen at the member's address must not replace that member.
    std::function<bool()> can_listen = [] { return true; };
  };

  struct Step {
    enum class Kind : std::uint8_t {
      kAsk,       // Send `request` to `peer`, and call OnAnswer.
      kPause,     // Call BeginRound after `pause_ns`.
      kUnknown,   // Call BeginRound when the node may have been added.
      kFound,     // The node founds the cluster under the identity of its flags.
      kJoin,      // The node has the identity in `welcome`.
      kReplaced,  // The node must set its data aside.
      kGiveUp,    // `refusal` has the reason.
    };
    Kind kind = Kind::kPause;
    HostPort peer = {};
    std::string request = {};
    std::uint64_t pause_ns = 0;
    JoinAnswer welcome = {};
    Status refusal = {};
  };

  explicit Inquiry(Options options) : options_(std::move(options)) {}

  Step BeginRound(std::vector<HostPort> peers);  // A round asks the peers one after another.
  Step OnAnswer(const Result<std::string>& answer);
  void SetOwnAddress(const HostPort& peer) { options_.who.peer = peer; }

 private:
  enum class Question : std::uint8_t { kHasBegun, kIdentity, kReplaceFormerMember, kLoss, kNewPlace };
  struct Round {
    std::size_t next_peer = 0;
    std::optional<HostPort> foreign;  // A peer that has the data of another cluster.
    std::string refusal;
    std::string silence;
    bool unknown = false;
    bool replacing = false;
  };

  Step Ask(Question question);
  Step AskNextPeer();
  Step OnFounderAnswer(Standing standing);
  Step OnJoinAnswer(const Result<std::string>& encoded);
  Step OnLossAnswer(const Result<std::string>& encoded);
  Step EndFoundingRound();
  Step EndJoiningRound();
  const HostPort& asked_peer() const { return peers_[round_.next_peer - 1]; }

  Options options_;
  std::vector<HostPort> peers_;
  Round round_;
  Question question_ = Question::kIdentity;
  int rounds_ = 0;  // Those that have ended, for the current goal.
  int refused_rounds_ = 0;
  bool waits_to_be_added_ = false;
  std::string last_warning_;
};

}  // namespace quorate::server
