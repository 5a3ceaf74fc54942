#include "server/zookeeper/deferred_binder.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/znode/tree.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kBindRetryNs = 50 * kMillisecond;
constexpr Revision kFirstEpochZxid = Revision{1} << 32;  // An import ends at or above this revision.

}  // namespace

DeferredBinder::DeferredBinder(bool awaits_import, const coord::ZnodeFeed& feed, env::Executor& executor)
    : awaits_import_(awaits_import), feed_(feed), executor_(executor) {
  if (awaits_import_ && !imported()) LogInfo("ZooKeeper's port is closed until an import has finished (awaitImport)");
}

void DeferredBinder::Stop() {
  if (!unbound_.empty()) executor_.Cancel(timer_);
  unbound_.clear();
  stopped_ = true;
}

Status DeferredBinder::Add(const std::string& host, Bind bind) {
  if (!awaits_import_) return bind(env::ListenHost(host));
  if (unbound_.empty()) ScheduleRetry();
  unbound_.push_back({host, std::move(bind)});
  return Status::Ok();
}

// A recovery raises the revision too, but creates no znode.
bool DeferredBinder::imported() const {
  return feed_.revision() >= kFirstEpochZxid && feed_.tree().size() > 0 && !feed_.tree().importing();
}

void DeferredBinder::ScheduleRetry() {
  timer_ = executor_.After(kBindRetryNs, [this] { TryBindAll(); });
}

void DeferredBinder::TryBindAll() {
  if (!imported()) return ScheduleRetry();
  for (PendingBind& pending : unbound_) {
    if (pending.bound || pending.lookup != nullptr) continue;
    if (!net::NeedsLookup(pending.host)) {
      TryBind(pending, env::ListenHost(pending.host));
      continue;
    }
    pending.lookup = resolver_.Resolve(pending.host, [&pending](const Result<net::Resolver::Addresses>& addresses) {
      pending.lookup = nullptr;
      if (addresses.ok()) return TryBind(pending, net::ToListenHost(pending.host, *addresses));
      TryBind(pending, Status::Unavailable(pending.host + ": " + addresses.status().message()));
    });
  }
  unbound_.remove_if([](const PendingBind& pending) { return pending.bound; });
  if (!unbound_.empty()) return ScheduleRetry();
  LogInfo("the import has finished: ZooKeeper's port is open");
}

void DeferredBinder::TryBind(PendingBind& pending, const Result<env::ListenHost>& host) {
  const Status status = pending.bind(host);
  pending.bound = status.ok();
  if (!status.ok() && !std::exchange(pending.warned, true))
    LogWarn("ZooKeeper's port: " + status.message() + (host.ok() ? "; retrying until it is free" : "; retrying"));
}

}  // namespace quorate::server::zookeeper
