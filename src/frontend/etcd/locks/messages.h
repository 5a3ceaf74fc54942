// Converts between the protobuf messages of quorate.v1.Locks and the types in namespace coord. Any thread.
#pragma once

#include "coord/lock/types.h"
#include "quorate/locks.pb.h"

namespace quorate::frontend::etcd {

coord::AcquireLock FromWire(const v1::AcquireRequest& wire);
coord::TicketRef FromWire(const v1::TicketRequest& wire);
coord::ReleasePartitions FromWire(const v1::ReleasePartitionsRequest& wire);
coord::LocksQuery FromWire(const v1::ListLocksRequest& wire);

void ToWire(const coord::Partition& partition, v1::Partition* wire);
void ToWire(const coord::TicketInfo& ticket, v1::Ticket* wire);
void ToWire(const coord::TicketState& state, v1::TicketResponse* wire);
void ToWire(const coord::LocksChanged& changed, v1::ReleaseResponse* wire);
void ToWire(const coord::LocksChanged& changed, v1::GuardResponse* wire);
void ToWire(const coord::LocksChanged& changed, v1::BreakResponse* wire);
void ToWire(const coord::TokenInfo& token, v1::CheckResponse* wire);
void ToWire(const coord::LockList& list, v1::ListLocksResponse* wire);

}  // namespace quorate::frontend::etcd
