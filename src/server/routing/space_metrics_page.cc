#include "server/routing/space_metrics_page.h"

#include <utility>

#include "base/time_units.h"
#include "coord/space/errors.h"
#include "monitor/report/etcd_metrics.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {
namespace {

// The page must appear even if the space is down, because that is when its alerts matter.
constexpr std::uint64_t kScrapeWaitNs = 2 * kSecond;

}  // namespace

struct SpaceMetricsPage::Scrape {
  GroupId group;
  Done done;  // Null once it has been called.
};

void SpaceMetricsPage::Render(const std::string& name, Done done) {
  backends_.Resolve(name, [this, done = std::move(done)](const Result<GroupId>& group) {
    if (!group.ok()) return done(group.status());
    const auto scrape = std::make_shared<Scrape>(Scrape{*group, done});
    const spaces::SpaceContext& context = manager_.context();
    if (*group == coord::kSystemGroup) return Finish(*scrape, EtcdReplicaMetrics(context.system_group));
    const spaces::Replica* replica = manager_.replicas().Find(*group);
    replica != nullptr && replica->stats().is_serving ? ReadLocalReplica(scrape) : ReadRemoteReplica(scrape);
  });
}

void SpaceMetricsPage::ReadLocalReplica(const std::shared_ptr<Scrape>& scrape) {
  spaces::Replica& replica = *manager_.replicas().Find(scrape->group);
  replica.RunOnHost([this, scrape, &strand = replica.strand()](host::GroupHost& host) {
    strand.RunOnMain([this, scrape, series = EtcdReplicaMetrics(host)] { Finish(*scrape, series); });
  });
  if (scrape->done == nullptr) return;
  // If the replica stops first, the task never runs.
  manager_.context().node.executor.After(kScrapeWaitNs, [scrape] {
    if (scrape->done != nullptr)
      std::exchange(scrape->done, nullptr)(Status::Unavailable("quorate: the replica moved"));
  });
}

void SpaceMetricsPage::ReadRemoteReplica(const std::shared_ptr<Scrape>& scrape) {
  coord::RequestContext context;
  context.deadline_ns = manager_.context().now_ns() + kScrapeWaitNs;
  const std::shared_ptr<coord::Backend> backend = backends_.Find(scrape->group);
  // The backend owns the callback, so the callback must not own the backend.
  backend->Read(context, coord::StatusQuery(), [this, scrape](const Result<coord::Answer>& answer) {
    const coord::ClusterView view = answer.ok() ? backends_.Find(scrape->group)->cluster() : coord::ClusterView();
    Finish(*scrape, EtcdRemoteMetrics(view, answer.ok() ? &std::get<coord::StatusInfo>(answer->body) : nullptr));
  });
}

void SpaceMetricsPage::Finish(Scrape& scrape, const std::string& replica_series) {
  if (scrape.done == nullptr) return;
  const coord::Space* row = manager_.context().table().Find(scrape.group);
  if (row == nullptr && scrape.group != coord::kSystemGroup)
    return std::exchange(scrape.done, nullptr)(coord::errors::SpaceDeleted());
  Exposition out;
  AddEtcdSpaceMetrics(MemberIdOf(manager_.context().self), row == nullptr ? config_.quota_bytes : row->quota_bytes,
                      config_.etcd_version, traffic_.EtcdMethodTotals(scrape.group), &out);
  traffic_.AddSpaceMetrics(scrape.group, &out);
  std::exchange(scrape.done, nullptr)(replica_series + out.Take());
}

}  // namespace quorate::server
