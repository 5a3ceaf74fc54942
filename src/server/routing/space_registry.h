// Lobby: where all doors of a node turn a name into a space, and what they share of it.
//
// Owned by Entrances. Thread rule: the home thread; any reads a Lease, whose last holder is this.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "spaces/space_backends.h"

namespace quorate::spaces {
struct SpaceContext;
}  // namespace quorate::spaces

namespace quorate::server {

class SpaceRegistry {
 public:
  struct Handle {
    Handle(GroupId id, spaces::SpaceBackends::Handle space_access) : group(id), access(std::move(space_access)) {}

    const GroupId group;
    const spaces::SpaceBackends::Handle access;
    std::atomic<bool> deleted = false;
    std::uint64_t last_resolved_ns = 0;
  };
  using ResolveResult = Result<std::shared_ptr<Handle>>;

  SpaceRegistry(spaces::SpaceContext& context, spaces::SpaceBackends& backends, std::vector<std::string> domains)
      : context_(context), backends_(backends), domains_(std::move(domains)) {}

  // Once a copy has said who leads, or none could be reached in time; often from inside. REQUIRES another name than
  // default.
  void Resolve(const std::string& name, std::function<void(ResolveResult)> done);
  void Sweep();  // at the table, and at who is still needed
  std::size_t size() const { return handles_.size(); }
  const std::vector<std::string>& domains() const { return domains_; }  // --space-domain; any thread

 private:
  spaces::SpaceContext& context_;
  spaces::SpaceBackends& backends_;
  const std::vector<std::string> domains_;
  std::map<GroupId, std::shared_ptr<Handle>> handles_;
};

}  // namespace quorate::server
