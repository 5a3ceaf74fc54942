#include "sim/world/address_book.h"

#include <map>
#include <vector>

#include "sim/core/history.h"

namespace quorate::sim {
namespace {

std::map<ReplicaId, std::string> AddressesOf(const members::MemberList& members) {
  std::map<ReplicaId, std::string> addresses;
  for (const coord::MemberInfo& member : members) addresses[member.id] = member.peer_urls.front();
  return addresses;
}

}  // namespace

std::string SimAddress(ReplicaId member, std::uint64_t moves) {
  return "http://" + Numbered("host", member.value) + ":" + std::to_string(1 + moves);
}

AddressBook::AddressBook(ReplicaId self, members::MemberList* stored_members, host::GroupHost& host,
                         env::Executor& executor, Network& network)
    : self_(self),
      stored_members_(*stored_members),
      host_(host),
      network_(network),
      peers_(self, *stored_members, host.group(), host.machine(), host.catch_up_state(), executor,
             {[this](const members::MemberList& peers, const std::vector<ReplicaId>&) {
                network_.SetBook(self_, AddressesOf(peers));
                return Status();
              },
              [this](const members::MemberList& table) {
                stored_members_ = table;
                return Status();
              }}) {
  network_.SetBook(self_, AddressesOf(stored_members_));
  network_.AdmitUnknown(self_, true);
}

void AddressBook::Tick() {
  network_.AdmitUnknown(self_, !host_.catch_up_state().caught_up());
}

members::MemberList AddressBook::CurrentMembers() const {
  return host_.catch_up_state().caught_up() ? host_.machine().members() : members::MemberList();
}

}  // namespace quorate::sim
