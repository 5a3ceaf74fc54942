#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

Remedy AdaptedToPods(Check check, const std::string& member, const Remedy& remedy) {
  Findings findings{{Severity::kWarning, check, member, "something is wrong", {remedy}}};
  AdaptRemediesToPods(&findings);
  return findings.front().fixes.front();
}

TEST(PodRemediesTest, VolumeOfAMemberThatIsDownIsDeletedOnlyUnderTheOriginalCondition) {
  const Remedy remedy =
      AdaptedToPods(Check::kMemberDown, "quorate-2", ReplaceRemedy("If its disk is gone", "quorate-2"));
  EXPECT_THAT(remedy.text, testing::StartsWith("If its disk is gone, give the pod an empty volume"));
  EXPECT_EQ(remedy.command, "kubectl --namespace NAMESPACE delete pvc/data-quorate-2 pod/quorate-2");
}

TEST(PodRemediesTest, NoOtherAdviceAboutMembersDeletesAVolume) {
  const std::pair<Check, const char*> cases[] = {
      {Check::kSameMachine, "quorate member replace quorate-1 --peer HOST:PORT"},
      {Check::kEvenVoters, "quorate member add NAME --peer HOST:PORT"},
      {Check::kClusters, "quorate member add quorate-1 --peer HOST:PORT"},
      {Check::kDirectory, "quorate member add NAME --peer HOST:PORT"}};
  for (const auto& [check, command] : cases) {
    const Remedy remedy = AdaptedToPods(check, "quorate-1", {"Do this", command});
    EXPECT_THAT(remedy.command, testing::Not(testing::ContainsRegex("delete|quorate member"))) << CheckName(check);
  }
}

}  // namespace
}  // namespace quorate::server::health
