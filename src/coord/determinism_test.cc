// The same entries give the same state and outcomes: on two members, after reopening, and whatever is read in between.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <sstream>

#include "base/time_units.h"
#include "coord/command_testing.h"
#include "coord/errors.h"
#include "coord/machine_test_util.h"
#include "coord/znode/tree.h"

namespace quorate::coord {
namespace {

TEST(DeterminismTest, TwoMembersAgreeAfterEveryEntryAlsoWhenOneLeadsAndOneReopens) {
  EXPECT_TRUE(rc::check([] {
    // One keeps everything in memory, the other nearly nothing, and removes what is compacted at its own pace.
    MachineOptions tight;
    tight.memory_bytes = 1 << 10;
    tight.buffer.batch_bytes = 300;
    tight.buffer.batch_records = 3;
    MachineHarness leader, follower(tight);
    leader.check_hash = follower.check_hash = *rc::gen::inRange(0, 4) == 0;
    leader.settle = follower.settle = *rc::gen::arbitrary<bool>();
    consensus::Leadership leads;
    leads.role = consensus::Role::kLeader;
    leader->OnLeadership(leads, 0);
    std::uint64_t now = 0;
    for (int step = *rc::gen::inRange(1, 80); step > 0; --step) {
      now += *rc::gen::inRange<std::uint64_t>(0, 2 * kSecond);
      std::string encoded = EncodeCommand({any::Sender(), any::Body()});
      leader->Stamp(encoded, now, 1);
      std::string next = EncodeCommand({Envelope{}, AdvanceTime{}});
      leader->Stamp(next, now + kSecond, 2);  // in flight while the first one is applied
      leader->Due(now);
      const Bytes payload(encoded);
      const std::string here = OutcomeToString(leader.ApplyEncoded(payload));
      const std::string there = OutcomeToString(follower.ApplyEncoded(payload));
      RC_ASSERT(here == there);
      RC_ASSERT(leader->StateHash() == follower->StateHash());
      RC_ASSERT(leader->revision() == follower->revision());
      RC_ASSERT(leader->Hash(0)->hash == follower->Hash(0)->hash);
      if (*rc::gen::inRange(0, 8) == 0) {
        follower.Reopen();
        RC_ASSERT(leader->StateHash() == follower->StateHash());
      }
    }
  }));
}

// What a machine says outside of the log, to everybody who might ask.
std::string Asked(const Machine& m) {
  std::ostringstream out;
  for (const std::string who : {"", "root", "a", "b"}) {
    const Identity identity{who, m.auth().revision()};
    out << who << ": " << m.access().CheckUser(identity).message() << "|" << m.access().CheckAdmin(identity).message();
    for (const std::string key : {"a", "b", "c"}) {
      for (const std::string end : {"", "c", "e"}) out << "|" << m.access().CheckRead(identity, key, end).message();
    }
    out << "|" << m.access().CheckAllLeases(identity).message() << "; ";
  }
  for (const MemberInfo& member : m.members()) out << member.id.value << member.name << member.learner << " ";
  for (const Alarm& alarm : m.alarms()) out << "alarm " << alarm.member.value << " ";
  for (const std::int64_t lease : m.Leases())
    out << "lease " << lease << " " << m.Lease(lease, true)->keys.size() << " ";
  out << "level " << m.feature_level() << ", " << m.size_bytes() << "/" << m.size_in_use_bytes();
  return out.str();
}

// Use, change, use again: whatever a machine keeps in memory of the answers that it has given, it answers as one that
// has given none.
TEST(DeterminismTest, AMachineThatWasAskedBeforeAChangeAnswersAfterItAsOneOpenedAnew) {
  EXPECT_TRUE(rc::check([] {
    MachineHarness warm, fresh;
    const auto apply = [&](Envelope envelope, CommandBody body) {
      const Bytes payload(EncodeCommand({std::move(envelope), std::move(body)}));
      RC_ASSERT(OutcomeToString(warm.ApplyEncoded(payload)) == OutcomeToString(fresh.ApplyEncoded(payload)));
      fresh.Reopen();
      RC_ASSERT(Asked(warm.machine()) == Asked(fresh.machine()));
    };
    apply({}, RaiseFeatureLevel{kFeatureLevelMax, {{ReplicaId(1), "a", {"a"}}}});
    for (const std::string name : {"root", "a"}) {
      apply({}, AddUser{name, "x", false});
      apply({}, AddRole{name});
      apply({}, GrantRole{name, name});
    }
    apply({}, AuthEnable{});
    for (int step = *rc::gen::inRange(1, 40); step > 0; --step) {
      Envelope envelope;
      envelope.principal = any::Name();
      envelope.auth_revision = warm->auth().revision();
      apply(std::move(envelope), *rc::gen::arbitrary<bool>() ? any::AuthBody() : any::Body());
    }
  }));
}

// But for what machine.h excepts: claims, which ParticipantTest has, and the built-in znodes, which ZnodesTest has.
TEST(DeterminismTest, ARefusedCommandOfAnyKindLeavesTheStateHashAlone) {
  EXPECT_TRUE(rc::check([] {
    MachineHarness m;
    bool claims = false;  // who was turned away has staked one, and gives it up when it is let in
    for (int step = *rc::gen::inRange(1, 80); step > 0; --step) {
      const std::uint64_t before = m->StateHash();
      const Revision revision = m->revision();
      const CommandBody body = any::Body();
      const bool plants = std::holds_alternative<ImportZnodes>(body) && m->znodes().tree().size() == 0;
      const CommandOutcome outcome = m.Apply(body);
      if (outcome.status.ok()) continue;
      const bool turned_away = outcome.status.reason() == Reason::kHeld;
      claims |= turned_away;
      RC_ASSERT(m->revision() == revision);
      if (!claims && !plants) RC_ASSERT(m->StateHash() == before);
      if (!turned_away) RC_ASSERT(std::holds_alternative<std::monostate>(outcome.body));
    }
  }));
}

}  // namespace
}  // namespace quorate::coord
