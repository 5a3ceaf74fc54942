#include "lifecycle/inquiry.h"

#include "base/bug.h"
#include "base/log.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

using StepKind = Inquiry::Step::Kind;

constexpr std::uint64_t kJoinPauseNs = 500 * kMillisecond;
constexpr std::uint64_t kLossReportPauseNs = kSecond;
constexpr int kRoundsBetweenWarnings = 60;
constexpr int kRefusedRoundsMax = 6;  // A member that has just been added is not known everywhere at the same moment.

Standing StandingIn(const Result<std::string>& answer) {
  return answer.ok() ? DecodeStanding(*answer).value_or(Standing::kNone) : Standing::kNone;
}

}  // namespace

Inquiry::Step Inquiry::BeginRound(std::vector<HostPort> peers) {
  peers_ = std::move(peers);
  round_ = {};
  if (options_.goal == Goal::kBeReplaced && !options_.can_listen()) return {.pause_ns = kLossReportPauseNs};
  return AskNextPeer();
}

Inquiry::Step Inquiry::AskNextPeer() {
  const bool is_over = round_.next_peer == peers_.size();
  if (!is_over) ++round_.next_peer;
  if (options_.goal == Goal::kFound) return is_over ? EndFoundingRound() : Ask(Question::kHasBegun);
  if (options_.goal == Goal::kJoin) return is_over ? EndJoiningRound() : Ask(Question::kIdentity);
  return is_over ? Step{.pause_ns = kLossReportPauseNs} : Ask(Question::kLoss);
}

Inquiry::Step Inquiry::Ask(Question question) {
  question_ = question;
  Step step{.kind = StepKind::kAsk, .peer = asked_peer()};
  switch (question) {
    case Question::kHasBegun:
      step.request = EncodeClaim({options_.who, options_.token, options_.cluster, options_.self});
      break;
    case Question::kReplaceFormerMember:
      step.request = EncodeClaim({options_.who, options_.token, {}, {}});
      break;
    case Question::kIdentity:
    case Question::kNewPlace:
      step.request = EncodeJoinRequest(options_.who);
      break;
    case Question::kLoss:
      step.request = EncodeLossReport(options_.loss);
      break;
  }
  return step;
}

Inquiry::Step Inquiry::OnAnswer(const Result<std::string>& answer) {
  switch (question_) {
    case Question::kHasBegun:
      return OnFounderAnswer(StandingIn(answer));
    case Question::kIdentity:
      return OnJoinAnswer(answer);
    case Question::kReplaceFormerMember:
      round_.replacing = StandingIn(answer) == Standing::kReplacing;
      break;
    case Question::kLoss:
    case Question::kNewPlace:
      return OnLossAnswer(answer);
  }
  return AskNextPeer();
}

// ---- Founding

Inquiry::Step Inquiry::OnFounderAnswer(Standing standing) {
  if (standing == Standing::kOtherCluster) round_.foreign = asked_peer();
  if (standing != Standing::kBegun || QUORATE_BUG(lifecycle_empty_founder_founds_again)) return AskNextPeer();

  LogWarn("the data directory " + options_.data_dir + " is empty, and the cluster has begun already: member " +
          options_.who.name + " asks to join it under a new id");
  options_.goal = Goal::kJoin;
  waits_to_be_added_ = true;
  rounds_ = 0;
  return BeginRound(peers_);
}

Inquiry::Step Inquiry::EndFoundingRound() {
  if (!round_.foreign) return {.kind = StepKind::kFound};
  if (rounds_++ % kRoundsBetweenWarnings == 0) {
    LogWarn("member " + options_.who.name + " has no data, and founds no cluster while " + round_.foreign->ToString() +
            " has the data of another one. To join that cluster, use its --cluster-token, and add this node with "
            "quorate member add if it is no member. To found a new cluster, stop that node or correct "
            "--initial-cluster");
  }
  return {.pause_ns = kJoinPauseNs};
}

// ---- Joining

Inquiry::Step Inquiry::OnJoinAnswer(const Result<std::string>& encoded) {
  std::optional<JoinAnswer> answer = encoded.ok() ? DecodeJoinAnswer(*encoded) : std::nullopt;
  if (!answer) {
    round_.silence.append(round_.silence.empty() ? "" : "; ");
    round_.silence.append(encoded.ok() ? asked_peer().ToString() + ": does not answer as a member of this version does"
                                       : encoded.status().message());
    return AskNextPeer();
  }
  if (answer->refusal.empty()) {
    LogInfo("member " + options_.who.name + " joins, as " + asked_peer().ToString() + " says");
    return {.kind = StepKind::kJoin, .welcome = *std::move(answer)};
  }

  round_.refusal = answer->refusal;
  round_.unknown = answer->unknown;
  const bool may_replace = !round_.unknown && !round_.replacing && options_.can_listen();
  return may_replace ? Ask(Question::kReplaceFormerMember) : AskNextPeer();
}

Inquiry::Step Inquiry::EndJoiningRound() {
  const bool is_warning_due = rounds_++ % kRoundsBetweenWarnings == 0;
  if (round_.unknown && options_.reports_unknown) return {.kind = StepKind::kUnknown};

  const bool waits = options_.never_gives_up || round_.replacing || (round_.unknown && waits_to_be_added_);
  if (!round_.refusal.empty() && !waits) {
    if (++refused_rounds_ < kRefusedRoundsMax) return {.pause_ns = kJoinPauseNs};
    return {.kind = StepKind::kGiveUp, .refusal = Status::FailedPrecondition("--join: " + round_.refusal)};
  }

  const std::string warning =
      round_.refusal.empty() ? "joining: nobody answers yet (" + round_.silence + "); trying again"
                             : "member " + options_.who.name + " waits until the others have let it in under a new id" +
                                   (round_.replacing ? "" : ": " + round_.refusal);
  if (std::exchange(last_warning_, warning) != warning || is_warning_due) LogWarn(warning);
  return {.pause_ns = kJoinPauseNs};
}

// ---- Reporting a loss

Inquiry::Step Inquiry::OnLossAnswer(const Result<std::string>& encoded) {
  if (!encoded.ok()) return AskNextPeer();
  if (question_ == Question::kNewPlace) {
    const std::optional<JoinAnswer> place = DecodeJoinAnswer(*encoded);
    const bool has_new_place = place && place->refusal.empty() && place->self != options_.self;
    return has_new_place ? Step{.kind = StepKind::kReplaced} : AskNextPeer();
  }

  const Standing standing = StandingIn(encoded);
  if (standing == Standing::kReplaced) return {.kind = StepKind::kReplaced};
  // An operator may also have added this node at a new address, or to a cluster that was restored from a backup.
  return standing == Standing::kReplacing ? AskNextPeer() : Ask(Question::kNewPlace);
}

}  // namespace quorate::server
