// Functions that write records in Consul's JSON format. They may be called on any thread.
#pragma once

#include <string_view>

#include "coord/consul/instances.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

// Selects how an empty tag list is written. Consul writes [] on most routes and null on a few.
enum class EmptyTags : std::uint8_t { kArray, kNull };

void WriteJson(Output& out, const Entry& entry);
void WriteJson(Output& out, const Session& session);
void WriteJson(Output& out, const Node& node);
void WriteJson(Output& out, const Service& service, EmptyTags empty_tags = EmptyTags::kArray);
// `service` is the check's service. It is needed only if the check has linked tags (coord/consul/check_tags.h).
void WriteJson(Output& out, const Check& check, const Service* service, EmptyTags empty_tags = EmptyTags::kArray);
void WriteJson(Output& out, const Instance& instance, EmptyTags empty_tags = EmptyTags::kArray);
void WriteCatalogService(Output& out, const Instance& instance);             // Uses the format of /v1/catalog/service.
Output& WritePorts(Output& out, Output::Name name, const Service& service);  // Writes nothing without named ports.
// These use the format of /v1/agent. `definition` is JSON text.
void WriteAgentJson(Output& out, const Service& service, std::string_view hash = {});
void WriteAgentJson(Output& out, const Check& check, const Service* service, std::string_view definition = "{}",
                    EmptyTags empty_tags = EmptyTags::kArray);
// Adds the fields in which some responses repeat their index and leader headers.
void WriteQueryMeta(Output& out, bool known_leader, std::string_view consistency);

}  // namespace quorate::frontend::consul
