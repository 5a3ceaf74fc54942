#include "sim/world/peer_book.h"

#include <map>
#include <vector>

#include "sim/core/history.h"

namespace quorate::sim {
namespace {

std::map<ReplicaId, std::string> BookOf(const members::MemberList& members) {
  std::map<ReplicaId, std::string> book;
  for (const coord::MemberInfo& member : members) book[member.id] = member.peer_urls.front();
  return book;
}

}  // namespace

std::string SimAddress(ReplicaId member, std::uint64_t moves) {
  return "http://" + Numbered("host", member.value) + ":" + std::to_string(1 + moves);
}

PeerBook::PeerBook(ReplicaId self, members::MemberList* stored_members, host::GroupHost& host, env::Executor& executor,
                   Network& network)
    : self_(self),
      stored_members_(*stored_members),
      host_(host),
      network_(network),
      peers_(self, *stored_members, host.group(), host.machine(), host.catch_up_state(), executor,
             {[this](const members::MemberList& peers, const std::vector<ReplicaId>&) {
                network_.SetBook(self_, BookOf(peers));
                return Status();
              },
              [this](const members::MemberList& table) {
                stored_members_ = table;
                return Status();
              }}) {
  network_.SetBook(self_, BookOf(stored_members_));
  network_.AdmitUnknown(self_, true);
}

void PeerBook::Tick() {
  network_.AdmitUnknown(self_, !host_.catch_up_state().now());
}

members::MemberList PeerBook::CurrentMembers() const {
  return host_.catch_up_state().now() ? host_.machine().members() : members::MemberList();
}

}  // namespace quorate::sim
