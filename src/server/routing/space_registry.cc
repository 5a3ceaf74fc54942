#include "server/routing/space_registry.h"

#include <utility>

#include "base/time_units.h"
#include "coord/space/errors.h"
#include "node/config/exposure.h"
#include "spaces/replicas/space_context.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kHandleRetentionNs = 5 * kSecond;

}  // namespace

void SpaceRegistry::Resolve(const std::string& name, std::function<void(ResolveResult)> done) {
  backends_.Resolve(name, [this, name, done = std::move(done)](const Result<GroupId>& group) {
    if (!group.ok()) return done(group.status());
    if (!handles_.contains(*group)) {
      handles_.emplace(*group, std::make_shared<Handle>(*group, backends_.OpenHandle(*group),
                                                        traffic_.NewCounters(*group, name, ClientProtocol::kEtcd)));
    }
    const std::shared_ptr<Handle> handle = handles_.at(*group);
    handle->last_resolved_ns = context_.now_ns();
    const coord::Space* row = context_.table().Find(*group);
    if (row == nullptr) return done(coord::errors::NoSuchSpace(name));
    *handle->protection = ProtectionOf(config_, *row);
    if (backends_.ServedBy(*group)) return done(handle);
    backends_.Find(*group)->Admit({}, coord::Privilege::kNone,
                                  [handle, done](const coord::AuthResult&) { done(handle); });
  });
}

void SpaceRegistry::Sweep() {
  const std::uint64_t now_ns = context_.now_ns();
  std::erase_if(handles_, [&](const auto& entry) {
    const auto& [group, handle] = entry;
    const coord::Space* row = context_.table().Find(group);
    if (row == nullptr || row->phase > coord::Space::Phase::kServing) handle->deleted = true;
    if (row != nullptr) *handle->protection = ProtectionOf(config_, *row);
    return handle.use_count() == 1 && now_ns >= handle->last_resolved_ns + kHandleRetentionNs;
  });
}

}  // namespace quorate::server
