#include "node/membership/peer_url_updater.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/log.h"

namespace quorate::server {

std::map<ReplicaId, HostPort> AlternatePeerAddresses(const ServeConfig& config) {
  std::map<ReplicaId, HostPort> addresses;
  for (const Member& member : config.members) {
    for (const Member& listed : config.flag_members) {
      if (listed.name == member.name && listed.peer != member.peer) addresses[member.id] = listed.peer;
    }
  }
  return addresses;
}

void PeerUrlUpdater::Tick() {
  if (done_ || proposing_ || !host_.catch_up_state().caught_up()) return;
  const std::vector<coord::MemberInfo> members = host_.machine().members();
  if (std::none_of(members.begin(), members.end(), [this](const auto& info) { return info.id == config_.self; }))
    return;
  const auto owner_of = [&members](const std::string& url) {
    for (const coord::MemberInfo& member : members) {
      if (std::find(member.peer_urls.begin(), member.peer_urls.end(), url) != member.peer_urls.end()) return member.id;
    }
    return ReplicaId();
  };
  std::string url = PeerUrl(config_, config_.advertise_peer);
  done_ = owner_of(url) == config_.self;
  if (done_) return;
  // The table rejects duplicate URLs, so two members that swapped addresses would wait for each other forever.
  // Registering the new URL with a trailing slash releases the old URL and breaks the cycle.
  if (owner_of(url)) url += '/';
  if (owner_of(url)) return;
  proposing_ = true;
  const auto done = [this, url](const Status& status) {
    proposing_ = false;
    if (status.ok()) LogInfo("member " + config_.name + " has moved: the others reach it at " + url);
  };
  host_.backend().ChangeMembers(coord::UpdateMember{config_.self, {url}}, lifetime_.Guard(done));
}

}  // namespace quorate::server
