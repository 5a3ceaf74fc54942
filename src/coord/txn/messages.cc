#include "coord/txn/messages.h"

#include "base/hex.h"
#include "coord/rows.h"
#include "coord/space/types.h"

namespace quorate::coord {

template <>
inline constexpr auto kFields<cross_space::AttemptId> =
    std::tuple(&cross_space::AttemptId::node, &cross_space::AttemptId::incarnation, &cross_space::AttemptId::number);
template <>
inline constexpr auto kFields<cross_space::ParticipantState> =
    std::tuple(&cross_space::ParticipantState::stage, &cross_space::ParticipantState::compares_hold,
               &cross_space::ParticipantState::can_run_success, &cross_space::ParticipantState::can_run_failure,
               &cross_space::ParticipantState::sealed, &cross_space::ParticipantState::deleted_spaces);
template <>
inline constexpr auto kFields<cross_space::Action> =
    std::tuple(&cross_space::Action::type, &cross_space::Action::outcome, &cross_space::Action::deleted_spaces);
template <>
inline constexpr auto kFields<cross_space::AttemptSpec> =
    std::tuple(&cross_space::AttemptSpec::attempt, &cross_space::AttemptSpec::mode, &cross_space::AttemptSpec::groups,
               &cross_space::AttemptSpec::id, &cross_space::AttemptSpec::id_time_ms, &cross_space::AttemptSpec::digest,
               &cross_space::AttemptSpec::may_wait, &cross_space::AttemptSpec::compares_failed);
template <>
inline constexpr auto kFields<cross_space::BranchResult> = std::tuple(
    &cross_space::BranchResult::code, &cross_space::BranchResult::refusal, &cross_space::BranchResult::responses);
template <>
inline constexpr auto kFields<cross_space::Vote> =
    std::tuple(&cross_space::Vote::state, &cross_space::Vote::repeated, &cross_space::Vote::unchanged,
               &cross_space::Vote::revision, &cross_space::Vote::success, &cross_space::Vote::failure);
template <>
inline constexpr auto kFields<cross_space::PartAction> = std::tuple(
    &cross_space::PartAction::attempt, &cross_space::PartAction::action, &cross_space::PartAction::ledger_id);
template <>
inline constexpr auto kFields<cross_space::PartActionResult> =
    std::tuple(&cross_space::PartActionResult::state, &cross_space::PartActionResult::revision);
template <>
inline constexpr auto kFields<cross_space::IntentLock> =
    std::tuple(&cross_space::IntentLock::target, &cross_space::IntentLock::exclusive, &cross_space::IntentLock::key,
               &cross_space::IntentLock::end);
template <>
inline constexpr auto kFields<cross_space::PartReadRequest> =
    std::tuple(&cross_space::PartReadRequest::part, &cross_space::PartReadRequest::since);
template <>
inline constexpr auto kFields<cross_space::Precheck> = std::tuple(&cross_space::Precheck::part);
template <>
inline constexpr auto kFields<cross_space::PreparedPartInfo> =
    std::tuple(&cross_space::PreparedPartInfo::spec, &cross_space::PreparedPartInfo::since_ms,
               &cross_space::PreparedPartInfo::keys);
template <>
inline constexpr auto kFields<cross_space::BlockedCommand> =
    std::tuple(&cross_space::BlockedCommand::blocker, &cross_space::BlockedCommand::command);
template <>
inline constexpr auto kFields<cross_space::Change> =
    std::tuple(&cross_space::Change::erases, &cross_space::Change::key, &cross_space::Change::value_or_end,
               &cross_space::Change::lease);
template <>
inline constexpr auto kFields<cross_space::Branch> =
    std::tuple(&cross_space::Branch::changes, &cross_space::Branch::responses);
template <>
inline constexpr auto kFields<cross_space::Intent> =
    std::tuple(&cross_space::Intent::spec, &cross_space::Intent::state, &cross_space::Intent::index,
               &cross_space::Intent::since_ms, &cross_space::Intent::revision, &cross_space::Intent::locks,
               &cross_space::Intent::success, &cross_space::Intent::failure);
template <>
inline constexpr auto kFields<cross_space::Reservation> =
    std::tuple(&cross_space::Reservation::serial, &cross_space::Reservation::from_ns,
               &cross_space::Reservation::until_ns, &cross_space::Reservation::locks);
template <>
inline constexpr auto kFields<cross_space::StoredOutcome> =
    std::tuple(&cross_space::StoredOutcome::digest, &cross_space::StoredOutcome::succeeded,
               &cross_space::StoredOutcome::compares_hold, &cross_space::StoredOutcome::revision,
               &cross_space::StoredOutcome::responses);
template <>
inline constexpr auto kFields<cross_space::OutcomeBounds> =
    std::tuple(&cross_space::OutcomeBounds::last_forgotten_key, &cross_space::OutcomeBounds::oldest_ms,
               &cross_space::OutcomeBounds::newest_ms);

namespace cross_space {

using coord::DecodeField;  // Lets argument-dependent lookup find these for vector elements of this namespace.
using coord::EncodeField;

constexpr char kParticipantsRowVersion = 2;  // Of a StoredOutcome that is followed by its attempt and groups.

template <class Message>
std::string Codec<Message>::Encode(const Message& message) {
  constexpr std::size_t kTypicalBytes = 256;
  Writer out(kTypicalBytes);
  if constexpr (std::is_same_v<Message, StoredOutcome>) {
    if (!message.groups.empty()) {
      out.Put8(kParticipantsRowVersion);
      EncodeField(message, &out);
      EncodeField(message.attempt, &out);
      EncodeField(message.groups, &out);
      return std::move(out).Take();
    }
  }
  out.Put8(kFieldsRowVersion);
  EncodeField(message, &out);
  return std::move(out).Take();
}

template <class Message>
std::optional<Message> Codec<Message>::Decode(std::string_view bytes) {
  if constexpr (std::is_same_v<Message, StoredOutcome>) {
    if (bytes.starts_with(kParticipantsRowVersion)) {
      const Bytes memory = Bytes::Copy(bytes.substr(1));
      BodyReader in(memory);
      StoredOutcome outcome;
      DecodeField(&in, &outcome);
      DecodeField(&in, &outcome.attempt);
      DecodeField(&in, &outcome.groups);
      return in.Done() ? std::optional(std::move(outcome)) : std::nullopt;
    }
  }
  return DecodeFieldsRow<Message>(bytes);
}

template struct Codec<AttemptId>;
template struct Codec<AttemptSpec>;
template struct Codec<Vote>;
template struct Codec<std::vector<PartAction>>;
template struct Codec<std::vector<PartActionResult>>;
template struct Codec<PartReadRequest>;
template struct Codec<Precheck>;
template struct Codec<std::vector<PreparedPartInfo>>;
template struct Codec<BlockedCommand>;
template struct Codec<Intent>;
template struct Codec<Reservation>;
template struct Codec<StoredOutcome>;
template struct Codec<OutcomeBounds>;

std::string TransactionNameOf(const AttemptSpec& spec) {
  if (!spec.id.empty()) return spec.id;
  return Hex(spec.attempt.node.value) + "-" + Hex(spec.attempt.incarnation.value) + "-" + Hex(spec.attempt.number);
}

std::size_t FirstParticipantIndex(const AttemptSpec& spec, bool default_last) {
  return default_last && spec.groups.size() > 1 && spec.groups.front() == kSystemGroup ? 1 : 0;
}

}  // namespace cross_space
}  // namespace quorate::coord
