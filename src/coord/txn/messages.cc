#include "coord/txn/messages.h"

#include "coord/rows.h"
#include "coord/space/types.h"

namespace quorate::coord {

template <>
inline constexpr auto kFields<across::AttemptId> =
    std::tuple(&across::AttemptId::node, &across::AttemptId::incarnation, &across::AttemptId::number);
template <>
inline constexpr auto kFields<across::ParticipantState> =
    std::tuple(&across::ParticipantState::stage, &across::ParticipantState::compares_hold, &across::ParticipantState::can_run_success,
               &across::ParticipantState::can_run_failure, &across::ParticipantState::sealed, &across::ParticipantState::deleted_spaces);
template <>
inline constexpr auto kFields<across::Action> =
    std::tuple(&across::Action::type, &across::Action::outcome, &across::Action::deleted_spaces);
template <>
inline constexpr auto kFields<across::AttemptSpec> = std::tuple(
    &across::AttemptSpec::attempt, &across::AttemptSpec::mode, &across::AttemptSpec::groups, &across::AttemptSpec::id, &across::AttemptSpec::id_time_ms,
    &across::AttemptSpec::digest, &across::AttemptSpec::may_wait, &across::AttemptSpec::compares_failed);
template <>
inline constexpr auto kFields<across::BranchResult> =
    std::tuple(&across::BranchResult::code, &across::BranchResult::refusal, &across::BranchResult::responses);
template <>
inline constexpr auto kFields<across::Vote> =
    std::tuple(&across::Vote::state, &across::Vote::repeated, &across::Vote::unchanged, &across::Vote::revision,
               &across::Vote::success, &across::Vote::failure);
template <>
inline constexpr auto kFields<across::PartAction> =
    std::tuple(&across::PartAction::attempt, &across::PartAction::action, &across::PartAction::ledger_id);
template <>
inline constexpr auto kFields<across::PartActionResult> = std::tuple(&across::PartActionResult::state, &across::PartActionResult::revision);
template <>
inline constexpr auto kFields<across::IntentLock> =
    std::tuple(&across::IntentLock::target, &across::IntentLock::exclusive, &across::IntentLock::key, &across::IntentLock::end);
template <>
inline constexpr auto kFields<across::PartReadRequest> = std::tuple(&across::PartReadRequest::part, &across::PartReadRequest::since);
template <>
inline constexpr auto kFields<across::Precheck> = std::tuple(&across::Precheck::part);
template <>
inline constexpr auto kFields<across::PreparedPartInfo> =
    std::tuple(&across::PreparedPartInfo::spec, &across::PreparedPartInfo::since_ms, &across::PreparedPartInfo::keys);
template <>
inline constexpr auto kFields<across::BlockedCommand> = std::tuple(&across::BlockedCommand::blocker, &across::BlockedCommand::command);
template <>
inline constexpr auto kFields<across::Change> =
    std::tuple(&across::Change::erases, &across::Change::key, &across::Change::value_or_end, &across::Change::lease);
template <>
inline constexpr auto kFields<across::Branch> = std::tuple(&across::Branch::changes, &across::Branch::responses);
template <>
inline constexpr auto kFields<across::Intent> =
    std::tuple(&across::Intent::spec, &across::Intent::state, &across::Intent::index, &across::Intent::since_ms,
               &across::Intent::revision, &across::Intent::locks, &across::Intent::success, &across::Intent::failure);
template <>
inline constexpr auto kFields<across::Reservation> =
    std::tuple(&across::Reservation::serial, &across::Reservation::from_ns, &across::Reservation::until_ns, &across::Reservation::locks);
template <>
inline constexpr auto kFields<across::StoredOutcome> =
    std::tuple(&across::StoredOutcome::digest, &across::StoredOutcome::succeeded, &across::StoredOutcome::compares_hold,
               &across::StoredOutcome::revision, &across::StoredOutcome::responses);
template <>
inline constexpr auto kFields<across::OutcomeBounds> =
    std::tuple(&across::OutcomeBounds::last_forgotten_key, &across::OutcomeBounds::oldest_ms, &across::OutcomeBounds::newest_ms);

namespace across {

using coord::DecodeField;  // for the elements of lists, which are looked up where their type is
using coord::EncodeField;

template <class Message>
std::string Codec<Message>::Encode(const Message& message) {
  constexpr std::size_t kTypicalBytes = 256;
  Writer out(kTypicalBytes);
  out.Put8(kFieldsRowVersion);
  EncodeField(message, &out);
  return std::move(out).Take();
}

template <class Message>
std::optional<Message> Codec<Message>::Decode(std::string_view bytes) {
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

std::size_t FirstParticipantIndex(const AttemptSpec& spec, bool default_last) {
  return default_last && spec.groups.size() > 1 && spec.groups.front() == kSystemGroup ? 1 : 0;
}

}  // namespace across
}  // namespace quorate::coord
