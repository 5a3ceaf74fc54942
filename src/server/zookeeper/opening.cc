#include "server/zookeeper/opening.h"

#include <utility>

#include "base/log.h"
#include "coord/znode/tree.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kBindEveryNs = 50'000'000;
constexpr Revision kFirstEpochZxid = Revision{1} << 32;  // no import ends below it

}  // namespace

Opening::Opening(bool awaits_import, const coord::ZnodeFeed& feed, env::Executor& executor)
    : awaits_import_(awaits_import), feed_(feed), executor_(executor) {
  if (awaits_import_ && !imported()) LogInfo("ZooKeeper's port is closed until an import has ended (awaitImport)");
}

Opening::~Opening() {
  if (!unbound_.empty()) executor_.Cancel(timer_);
}

Status Opening::Add(std::function<Status()> bind) {
  if (!awaits_import_) return bind();
  if (unbound_.empty()) TryLater();
  unbound_.push_back({std::move(bind)});
  return Status::Ok();
}

bool Opening::imported() const {
  return feed_.revision() >= kFirstEpochZxid && !feed_.tree().importing();
}

void Opening::TryLater() {
  timer_ = executor_.After(kBindEveryNs, [this] { Try(); });
}

void Opening::Try() {
  if (!imported()) return TryLater();
  for (Address& address : std::exchange(unbound_, {})) {
    const Status bound = address.bind();
    if (bound.ok()) continue;
    if (!address.complained) LogWarn("ZooKeeper's port: " + bound.message() + "; trying until it is free");
    unbound_.push_back({std::move(address.bind), true});
  }
  if (!unbound_.empty()) return TryLater();
  LogInfo("the import has ended: ZooKeeper's port is open");
}

}  // namespace quorate::server::zookeeper
