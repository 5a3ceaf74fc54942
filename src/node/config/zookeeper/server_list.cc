#include "node/config/zookeeper/server_list.h"

#include <algorithm>

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kListedServerBytesMin = 4;

void PutServerList(const ServerList& list, Writer* w) {
  w->PutVarint(list.size());
  for (const auto& [id, server] : list) {
    w->PutVarint(id);
    w->PutBytes(server.peer.host);
    w->PutVarint(server.peer.port);
    w->PutBool(server.observer);
  }
}

ServerList GetServerList(Reader* r) {
  ServerList list;
  for (std::size_t left = r->GetCount(kListedServerBytesMin); left > 0; --left) {
    ListedServer& server = list[r->GetVarint()];
    server.peer.host = r->GetBytes();
    server.peer.port = static_cast<std::uint16_t>(r->GetVarint());
    server.observer = r->GetBool();
  }
  return list;
}

}  // namespace

ServerList ServerListOf(const EnsembleSettings& ensemble) {
  ServerList list;
  for (const auto& [id, line] : ensemble.servers) list[id] = {ensemble.PeerAddress(line), line.observer};
  if (list.size() == 1 && IsAnyHost(list.begin()->second.peer.host)) list.clear();
  return list;
}

bool SameList(const ServerList& a, const ServerList& b) {
  return std::ranges::equal(a, b, [](const auto& left, const auto& right) {
    const env::HostPort &one = left.second.peer, &other = right.second.peer;
    return left.first == right.first && left.second.observer == right.second.observer && one.port == other.port &&
           (one.host == other.host || IsAnyHost(one.host) || IsAnyHost(other.host));
  });
}

ServerList VotersOf(ServerList list) {
  std::erase_if(list, [](const auto& line) { return line.second.observer; });
  return list;
}

ServerListRecord ServerListRecord::RestartedWith(const ServerList& list) const {
  if (list == latest) return *this;
  ServerListRecord record{list, applied, false, confirmed && VotersOf(list) == VotersOf(latest)};
  for (const auto& [id, server] : latest) {
    if (seen.contains(id) && list.contains(id) && list.at(id).peer == server.peer) record.seen.insert(id);
  }
  return record;
}

ServerListRecord ServerListRecord::RestartedWith(const ServerList& list, const ServerList& original) const {
  ServerListRecord record = RestartedWith(list);
  if (list == original) record.confirmed = confirmed;
  const std::set<ServerId> edited = ServerListRecord{list, original}.Edited();
  for (const ServerId id : ServerListRecord{list, latest}.Edited()) {
    if (edited.contains(id)) continue;
    record.applied.erase(id);
    if (list.contains(id)) record.applied[id] = list.at(id);
  }
  return record;
}

std::set<ServerId> ServerListRecord::Edited() const {
  std::set<ServerId> edited;
  for (const auto& [id, server] : latest) {
    if (!applied.contains(id) || applied.at(id) != server) edited.insert(id);
  }
  for (const auto& [id, server] : applied) {
    if (!latest.contains(id)) edited.insert(id);
  }
  return edited;
}

void PutServerListRecord(const ServerListRecord& record, Writer* w) {
  PutServerList(record.latest, w);
  PutServerList(record.applied, w);
  w->PutBool(record.joined);
  w->PutBool(record.confirmed);
  w->PutVarint(record.seen.size());
  for (const ServerId id : record.seen) w->PutVarint(id);
}

ServerListRecord GetServerListRecord(Reader* r) {
  ServerListRecord record{GetServerList(r), GetServerList(r), r->GetBool(), r->GetBool()};
  for (std::size_t left = r->GetCount(); left > 0; --left) record.seen.insert(r->GetVarint());
  return record;
}

}  // namespace quorate::server::zookeeper
