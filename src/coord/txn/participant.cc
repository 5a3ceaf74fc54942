#include "coord/txn/participant.h"

#include <algorithm>

#include "base/crc32c.h"
#include "coord/execution.h"
#include "coord/txn/needs.h"
#include "coord/txn/texts.h"

namespace quorate::coord::across {
namespace {

std::string ClaimNameOf(const Terms& terms) {
  return "t" + terms.id;
}

// A plain command has no name. Who is taken for another at worst loses a turn.
std::string ClaimNameOf(const Holds& needs) {
  return "p" + std::to_string(ExtendCrc32c(Crc32c(needs.front().key), needs.front().end));
}

std::optional<Terms> TermsIn(const CommandBody& body) {
  const auto* part = std::get_if<PreparePart>(&body);
  return part == nullptr ? std::nullopt : Decode<Terms>(part->terms);
}

}  // namespace

Participant::Participant(State& state)
    : state_(state), intents_(state.tables), claims_(state.tables), outcomes_(state.tables, *state.buffer) {
  state.tables.Scan(store::Table::kIntent, [&](std::string_view key, std::string_view row) {
    if (!claims_.Load(key, row) && !intents_.Load(key, row)) state.tables.Damaged("the table of transactions");
  });
}

std::uint64_t Participant::now_ns() const {
  return state_.cluster_time.applied();
}

bool Participant::CanExecute(const CommandBody& body, const Outcomes::Loaded& loaded) {
  if (std::holds_alternative<ForgetOutcomes>(body)) return outcomes_.CanForget(loaded);
  const std::optional<Terms> terms = TermsIn(body);
  return !terms || outcomes_.CanFind(*terms, loaded);
}

bool Participant::IsRepeat(const CommandBody& body) const {
  const std::optional<Terms> terms = TermsIn(body);
  if (!terms) return false;
  const Result<std::optional<KeptOutcome>> kept = outcomes_.Find(*terms);
  return !kept.ok() || kept->has_value() || intents_.HolderOf(terms->id) != nullptr;
}

bool Participant::MeetsOutcomeQuota(const CommandBody& body, std::uint64_t quota_bytes) const {
  return outcomes_.bytes() >= quota_bytes && TermsIn(body).value_or(Terms()).made_ms != 0;
}

void Participant::WhetherRepeat(const CommandBody& body, std::function<void(bool)> done) const {
  const Terms terms = TermsIn(body).value_or(Terms());
  intents_.HolderOf(terms.id) != nullptr ? done(true) : outcomes_.WhetherKnown(terms, std::move(done));
}

Status Participant::AdmitPlain(const CommandBody& body) {
  claims_.DropLapsed(now_ns());
  const Holds needs = NeedsOf(state_, body);
  return needs.empty() || QUORATE_BUG(across_write_passes_hold) ? Status() : Admit(needs);
}

Status Participant::Admit(const Holds& needs) {
  const std::vector<AttemptId> holders = intents_.held().AtOddsWith(needs);
  if (holders.empty()) {
    if (!claims_.empty()) claims_.Drop(ClaimNameOf(needs));
    return {};
  }
  claims_.Stake(ClaimNameOf(needs), needs, now_ns());
  obstacle_ = holders.back();
  return HeldBy(holders.back());
}

bool Participant::AdmitExpiry(std::int64_t session) {
  return !state_.sessions.IsOverdue(session, now_ns()) || Admit(NeedsOfEnding(state_, session)).ok();
}

Status Participant::AdmitPart(const Terms& terms, const Holds& needs) {
  if (idle()) return {};
  if (terms.way == Way::kAlone) return Admit(needs);
  if (intents_.full()) return errors::TooManyRequests();
  if (const auto gate = claims_.ClosedGate(); gate && !QUORATE_BUG(across_gate_lets_through)) {
    // In a later space it would hold what the backup is waiting for.
    const GroupId first = terms.groups[FirstPlaceOf(terms, state_.level.now() >= kDefaultLastLevel)];
    if (terms.patient && first == state_.admission.group()) obstacle_ = gate;
    return errors::Held("transactions across spaces wait for a backup to begin");
  }
  const std::vector<AttemptId> holders = intents_.held().AtOddsWith(needs);
  const auto earlier = claims_.empty() ? std::nullopt : claims_.Before(ClaimNameOf(terms), needs, now_ns());
  if (holders.empty() && !earlier) {
    DropClaimOf(terms);
    return {};
  }
  if (terms.patient) {
    claims_.Stake(ClaimNameOf(terms), needs, now_ns());
    obstacle_ = earlier ? *earlier : holders.back();
  }
  return holders.empty() ? errors::Held("others have waited longer for these keys") : HeldBy(holders.back());
}

void Participant::DropClaimOf(const Terms& terms) {
  if (!claims_.empty()) claims_.Drop(ClaimNameOf(terms));
}

bool Participant::IsInTheWay(const AttemptId& obstacle) const {
  return obstacle.node ? intents_.StandingOf(obstacle).stage == Stage::kPrepared : claims_.Has(obstacle);
}

Status Participant::HeldBy(const AttemptId& intent) const {
  const std::string& id = intents_.Find(intent)->terms.id;
  return errors::HeldBy(id.substr(0, id.find('/')));  // a record's attempt stands behind
}

bool Participant::needed() const {
  return std::ranges::any_of(intents_.all(),
                             [](const auto& one) { return one.second.standing.stage != Stage::kAborted; });
}

Revision CommitBranch(const Terms& terms, const Branch& branch, bool succeeded, bool compares_hold,
                      const Execution& run) {
  store::Keyspace& keys = run.keys();
  Sessions& sessions = run.state.sessions;
  const auto erase = [&](std::string_view key) {
    if (keys.Delete(key)) sessions.Detach(key);
  };
  run.state.timeline->Begin();
  for (const Change& change : branch.changes) {
    if (change.erases) {
      for (const store::KeyValue& kv : keys.Range(change.key, change.value_or_end, {.keys_only = true}).kvs)
        erase(kv.key.view());
    } else if (change.lease != 0 && !sessions.Exists(change.lease)) {
      erase(change.key);  // a lock's own session, which has ended with its ticket: as if just after this
    } else {
      keys.Put(change.key, Bytes::Copy(change.value_or_end), change.lease);
      sessions.Attach(change.key, change.lease);
    }
  }
  run.CommitKeys();
  run.state.participant->outcomes().Add(terms,
                                        {terms.digest, succeeded, compares_hold, keys.revision(), branch.responses});
  return keys.revision();
}

}  // namespace quorate::coord::across
