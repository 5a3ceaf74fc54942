#include "server/routing/space_cas.h"

#include <optional>
#include <utility>

#include "env/posix/scoped_ca.h"
#include "node/config/space_flags.h"

namespace quorate::server {
namespace {

class ContextWithSpaceCa final : public env::TlsContext {
 public:
  ContextWithSpaceCa(std::shared_ptr<env::TlsContext> base, env::FindScopedCa find)
      : base_(std::move(base)), find_(std::move(find)) {}

  const env::TlsOptions& options() const override { return base_->options(); }
  std::unique_ptr<env::TlsSession> Accept(env::TlsWire& wire) override {
    std::unique_ptr<env::TlsSession> session = base_->Accept(wire);
    session->TrustScopedCa(find_);
    return session;
  }
  std::unique_ptr<env::TlsSession> Dial(env::TlsWire& wire, const std::string& host) override {
    return base_->Dial(wire, host);
  }

 private:
  const std::shared_ptr<env::TlsContext> base_;
  const env::FindScopedCa find_;
};

bool HasOwnCa(const coord::Space& space) {
  return space.phase == coord::Space::Phase::kServing && !space.overrides.trusted_ca.empty();
}

}  // namespace

void SpaceCas::Update(const coord::SpaceTable& table) {
  const std::lock_guard lock(mutex_);
  std::erase_if(by_space_, [&table](const auto& entry) {
    const coord::Space* space = table.Find(entry.second.group);
    const bool stays = space != nullptr && space->name == entry.first && HasOwnCa(*space);
    if (!stays) entry.second.ca->Withdraw();
    return !stays;
  });
  for (const auto& [group, space] : table.all()) {
    if (!HasOwnCa(space)) continue;
    Entry& entry = by_space_[space.name];
    if (entry.ca == nullptr || entry.ca->pem() != space.overrides.trusted_ca)
      entry = {group, std::make_shared<env::ScopedCa>(space.name, space.overrides.trusted_ca, entry.ca.get())};
  }
}

std::shared_ptr<const env::ScopedCa> SpaceCas::Find(const std::string& space) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_space_.find(space);
  return found == by_space_.end() ? nullptr : found->second.ca;
}

std::shared_ptr<env::TlsContext> SpaceCas::ForPortOf(std::string space, std::shared_ptr<env::TlsContext> base) const {
  if (base == nullptr) return base;
  return std::make_shared<ContextWithSpaceCa>(
      std::move(base), [this, space = std::move(space)](std::string_view) { return Find(space); });
}

std::shared_ptr<env::TlsContext> SpaceCas::ForServerNames(std::vector<std::string> domains,
                                                          std::shared_ptr<env::TlsContext> base) const {
  if (base == nullptr || domains.empty()) return base;
  return std::make_shared<ContextWithSpaceCa>(
      std::move(base), [this, domains = std::move(domains)](std::string_view server_name) {
        const std::optional<std::string> space = SpaceOfHost(server_name, domains);
        return space ? Find(*space) : nullptr;
      });
}

}  // namespace quorate::server
