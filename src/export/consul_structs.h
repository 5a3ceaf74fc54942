// Functions that convert Quorate's Consul records to the structs in Consul's snapshots. Any thread.
#pragma once

#include "coord/consul/records.h"
#include "export/packed_map.h"

namespace quorate::cli {

// The first three return a registration, which is how a snapshot holds the catalog.
PackedMap ToConsulStruct(const coord::consul::Node& node);
PackedMap ToConsulStruct(const coord::consul::Service& service);
PackedMap ToConsulStruct(const coord::consul::Check& check);
PackedMap ToConsulStruct(const coord::consul::Entry& entry);
PackedMap ToConsulStruct(const coord::consul::Session& session);
PackedMap ToConsulStruct(const coord::consul::PreparedQuery& query);
PackedMap ToConsulStruct(const coord::consul::Policy& policy);
PackedMap ToConsulStruct(const coord::consul::Role& role);
PackedMap ToConsulStruct(const coord::consul::Token& token);
PackedMap ToConsulStruct(const coord::consul::AuthMethod& method);
PackedMap ToConsulStruct(const coord::consul::BindingRule& rule);

}  // namespace quorate::cli
