// Tests client/error_reasons.h. The test is in this folder because client/ may not include the server's errors.
#include "client/error_reasons.h"

#include <gtest/gtest.h>

#include <set>

#include "coord/errors.h"
#include "coord/lock/errors.h"
#include "coord/space/errors.h"
#include "frontend/etcd/common/errors.h"

namespace quorate::client {
namespace {

TEST(ErrorReasonsTest, EachTextInTheTableYieldsTheReasonOfTheServersError) {
  namespace errors = coord::errors;
  // These errors have no function of their own that the test could call.
  std::set<Reason> covered = {Reason::kConnectFailed, Reason::kDeadlineExceeded, Reason::kOverloaded,
                              Reason::kMessageTooLarge, Reason::kUnknownEtcdService};

  for (const Status& sent : {errors::Fenced("stale", 1, 2),
                             errors::SteppedAside(),
                             errors::NotReady(),
                             errors::TimedOut(),
                             errors::TooManyRequests(),
                             errors::TooManyOps(),
                             errors::NotCapable(),
                             errors::NoSpace(),
                             errors::Compacted(),
                             errors::LeaseExists(),
                             errors::TooManyMoves(),
                             errors::PeerUrlExists(),
                             errors::UnhealthyCluster(),
                             errors::NotEnoughStarted(),
                             errors::MemberNotFound(),
                             errors::LearnerNotReady(),
                             errors::TooManyLearners(),
                             errors::BadTransferee(),
                             errors::AuthNotEnabled(),
                             errors::InvalidAuthToken(),
                             errors::AuthRevisionOld(),
                             errors::RootRoleMissing(),
                             errors::RoleExists(),
                             errors::UserExists(),
                             errors::UserNameEmpty(),
                             errors::AuthFailed(),
                             errors::PermissionDenied(),
                             frontend::etcd::RequestTooLarge(),
                             frontend::etcd::UserWithoutPassword()}) {
    EXPECT_EQ(ReasonOfText(sent.message()), sent.reason()) << sent.message();
    covered.insert(sent.reason());
  }
  EXPECT_EQ(ReasonOfText(frontend::etcd::NoLeader().message()), Reason::kNoLeader);

  for (const ErrorText& known : kErrorTexts) EXPECT_TRUE(covered.contains(known.reason)) << known.text;
}

TEST(ErrorReasonsTest, NoTimeoutIsTakenForARefusal) {
  for (const Status& sent : {coord::errors::NoLeader(), coord::errors::LeaderLost(), coord::errors::TransferTimedOut()})
    EXPECT_EQ(ReasonOfText(sent.message()), Reason::kTimedOut) << sent.message();
}

}  // namespace
}  // namespace quorate::client
