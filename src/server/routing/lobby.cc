#include "server/routing/lobby.h"

#include <utility>

#include "spaces/replicas/site.h"

namespace quorate::server::spaces {
namespace {

constexpr std::uint64_t kHandleRetentionNs = 5'000'000'000;

}  // namespace

void SpaceRegistry::Enter(const std::string& name, std::function<void(Entered)> done) {
  backends_.Resolve(name, [this, done = std::move(done)](const Result<GroupId>& group) {
    if (!group.ok()) return done(group.status());
    if (!leases_.contains(*group)) {
      leases_.emplace(*group, std::make_shared<Lease>(*group, backends_.Reach(*group)));
    }
    const std::shared_ptr<Lease> lease = leases_.at(*group);
    lease->entered_ns = context_.now_ns();
    if (backends_.ServedBy(*group)) return done(lease);
    backends_.Find(*group)->Admit({}, coord::Right::kNone, [lease, done](const Status&) { done(lease); });
  });
}

void SpaceRegistry::Sweep() {
  const std::uint64_t now_ns = context_.now_ns();
  std::erase_if(leases_, [&](const auto& each) {
    const auto& [group, lease] = each;
    const coord::Space* row = context_.table().Find(group);
    if (row == nullptr || row->phase > coord::Space::Phase::kServing) lease->deleted = true;
    return lease.use_count() == 1 && now_ns >= lease->entered_ns + kHandleRetentionNs;
  });
}

}  // namespace quorate::server::spaces
