#include "pod/recovery_offer.h"

#include <gtest/gtest.h>

namespace quorate::cli::kubernetes {
namespace {

// Returns the offers of pods 0, 1 and so on, after a round trip through their encoding.
RecoveryOffers OffersOf(const std::vector<std::string>& replica_lists) {
  RecoveryOffers offers;
  for (const std::string& replicas : replica_lists) {
    const RecoveryOffer offer = DecodeOffer("ab,1," + replicas).value_or(RecoveryOffer());
    offers.emplace(static_cast<int>(offers.size()), DecodeOffer(EncodeOffer(offer)).value_or(RecoveryOffer()));
  }
  return offers;
}

TEST(RecoveryOfferTest, SourceHasTheLatestUsableReplicaOfDefault) {
  EXPECT_EQ(ChooseSource(OffersOf({"1:default:2:90:whole", "1:default:3:80:whole", ""})), 1);
  EXPECT_EQ(ChooseSource(OffersOf({"1:default:3:80:whole", "1:default:3:90:damaged"})), 1);
  EXPECT_EQ(ChooseSource(OffersOf({"1:default:3:90:damaged", "1:default:3:90:whole"})), 1);
  EXPECT_EQ(ChooseSource(OffersOf({"1:default:3:90:quarantined", "1:default:3:80:whole"})), 1);
  EXPECT_EQ(ChooseSource(OffersOf({"", ""})), std::nullopt);
}

TEST(RecoveryOfferTest, OtherSpacesDecideIfDefaultIsIdle) {
  EXPECT_EQ(ChooseSource(OffersOf({"1:default:3:9:whole,7:a:1:5:whole", "1:default:3:9:whole,7:a:1:6:whole"})), 1);
}

TEST(RecoveryOfferTest, BetterReplicaIsNamedUnlessItsSpaceWasDeleted) {
  const Result<PodNames> names = PodNames::Parse("q-0", {"q-0.q-peers.shop.svc", 2380});
  ASSERT_TRUE(names.ok());
  const RecoveryOffers offers = OffersOf({"1:default:3:9:whole,7:behind:1:5:whole,9:renewed:1:2:whole",
                                          "1:default:3:8:whole,7:behind:1:6:whole,8:renewed:4:50:whole"});
  const std::vector<std::string> lines = DescribeBetterReplicas(offers, 0, *names, "/v");
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_NE(lines[0].find("exec q-1 -- quorate space restore behind --replace --from-data-dir /v/cluster-ab"),
            std::string::npos);
}

}  // namespace
}  // namespace quorate::cli::kubernetes
