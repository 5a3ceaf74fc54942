// Tests what a comparison with the catalog changes. The link is offline, so nothing is sent.
#include "agent/anti_entropy.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/catalog_requests.h"

namespace quorate::cli::consul {
namespace {

using coord::consul::Check;
using coord::consul::Service;
using testing::ElementsAre;
using testing::IsEmpty;

Service Web() {
  return {.id = "web", .name = "web", .tags = {"v1"}, .port = 80};
}

Check CheckOfWeb(const std::string& type) {
  return {.id = "alive", .name = "alive", .status = "passing", .service_id = "web", .type = type, .run_by_agent = true};
}

class AntiEntropyTest : public testing::Test {
 protected:
  AntiEntropyTest() { link_.SetOffline(); }

  void Own(const Service& service) { registry_.Put(web_, {.service = service}, Registry::Sync::kInCatalog); }
  void Own(const Check& check) { registry_.Put(alive_, {.check = check}, Registry::Sync::kInCatalog); }
  // Returns the ids of the entries that the agent would send or delete, in that order.
  std::vector<std::string> PendingAfterComparison() {
    anti_entropy_.CompareWith(catalog_);
    std::vector<std::string> ids;
    for (const EntryKey& key : std::exchange(registry_.pending(), {})) ids.push_back(key.id);
    return ids;
  }

  const EntryKey web_ = EntryKey::OfService("web");
  const EntryKey alive_ = EntryKey::OfCheck("alive");
  AntiEntropy::CatalogEntries catalog_;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  ServerPool servers_{executor_, reactor_};
  ServerLink link_{executor_, servers_, [] { return false; }};
  AgentState state_;
  LocalChecks checks_{reactor_, executor_, {}, link_, state_, [] {}};
  Registry registry_{state_, checks_};
  AntiEntropy anti_entropy_{link_, state_, checks_, registry_, {}};
};

TEST_F(AntiEntropyTest, EqualEntriesAreNotSentAgain) {
  Own(Web());
  Own(CheckOfWeb("ttl"));
  catalog_[web_].service = Web();
  catalog_[web_].service.node = "host";
  catalog_[web_].service.modify_index = 7;
  catalog_[alive_].check = CheckOfWeb("ttl");
  EXPECT_THAT(PendingAfterComparison(), IsEmpty());
}

TEST_F(AntiEntropyTest, MissingServiceIsRestoredBeforeItsCheck) {
  Own(Web());
  Own(CheckOfWeb("ttl"));
  EXPECT_THAT(PendingAfterComparison(), ElementsAre("web", "alive"));
}

TEST_F(AntiEntropyTest, EntryThatWasChangedInTheCatalogIsRestored) {
  Own(Web());
  Own(CheckOfWeb("ttl"));
  catalog_[web_].service = Web();
  catalog_[web_].service.port = 81;
  catalog_[alive_].check = CheckOfWeb("ttl");
  EXPECT_THAT(PendingAfterComparison(), ElementsAre("web"));
  EXPECT_EQ(state_.Find(web_)->service.port, 80);
  catalog_[web_].service = Web();
  catalog_[alive_].check.notes = "edited";
  EXPECT_THAT(PendingAfterComparison(), ElementsAre("alive"));
}

TEST_F(AntiEntropyTest, EntryThatOnlyTheCatalogHasIsDeleted) {
  catalog_[web_].service = Web();
  EXPECT_THAT(PendingAfterComparison(), ElementsAre("web"));
  EXPECT_EQ(state_.Find(web_), nullptr);
}

TEST_F(AntiEntropyTest, TagsOfTheCatalogWinOnlyWithTagOverride) {
  for (const bool tag_override : {false, true}) {
    Service service = Web();
    service.tag_override = tag_override;
    Own(service);
    service.tags = {"v2"};
    catalog_[web_].service = service;
    EXPECT_EQ(PendingAfterComparison().empty(), tag_override);
    EXPECT_EQ(IsSameService(state_.Find(web_)->service, service), tag_override);
  }
}

TEST_F(AntiEntropyTest, ServiceThatTheServersRemovedForACriticalCheckIsDropped) {
  Check check = CheckOfWeb("ttl");
  check.status = coord::consul::kCritical;
  check.definition.deregister_after_ns = 1;
  Own(Web());
  Own(check);
  EXPECT_THAT(PendingAfterComparison(), IsEmpty());
  EXPECT_THAT(state_.entries(), IsEmpty());
}

TEST_F(AntiEntropyTest, CatalogIsAdoptedOnlyOnce) {
  state_.header.adopting = true;
  catalog_[web_].service = Web();
  EXPECT_THAT(PendingAfterComparison(), IsEmpty());
  EXPECT_NE(state_.FindLive(web_), nullptr);
  catalog_[alive_].check = CheckOfWeb("ttl");
  EXPECT_THAT(PendingAfterComparison(), ElementsAre("alive"));
  EXPECT_EQ(state_.Find(alive_), nullptr);
}

TEST_F(AntiEntropyTest, OutdatedEntriesGiveWayToAnImportedCatalog) {
  const EntryKey live = EntryKey::OfService("live");
  Own(Web());
  state_.header.adopting = state_.header.outdated = true;
  catalog_[live].service = {.id = "live", .name = "web"};
  EXPECT_THAT(PendingAfterComparison(), IsEmpty());
  EXPECT_EQ(state_.Find(web_), nullptr);
  EXPECT_NE(state_.FindLive(live), nullptr);
}

TEST_F(AntiEntropyTest, AdoptedCheckWithoutADefinitionTurnsCritical) {
  state_.header.adopting = true;
  catalog_[web_].service = Web();
  catalog_[alive_].check = CheckOfWeb("http");
  EXPECT_THAT(PendingAfterComparison(), IsEmpty());
  EXPECT_EQ(checks_.ResultOf(alive_).status, coord::consul::kCritical);
}

}  // namespace
}  // namespace quorate::cli::consul
