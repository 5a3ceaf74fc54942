// Records as Consul's JSON. Each function writes one object. Thread rule: plain functions.
#pragma once

#include <string_view>

#include "coord/consul/instances.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

// Without tags Consul says [] on most routes, and null on these.
enum class EmptyTags : std::uint8_t { kArray, kNull };

void WriteJson(Output& out, const Entry& entry);
void WriteJson(Output& out, const Session& session);
void WriteJson(Output& out, const Node& node);
void WriteJson(Output& out, const Service& service, EmptyTags empty_tags = EmptyTags::kArray);
// `service` is that of the check. It is needed only if the check shows its tags (coord/consul/check_tags.h).
void WriteJson(Output& out, const Check& check, const Service* service, EmptyTags empty_tags = EmptyTags::kArray);
void WriteJson(Output& out, const Instance& instance, EmptyTags empty_tags = EmptyTags::kArray);
void WriteCatalogService(Output& out, const Instance& instance);  // as the catalogue does
// As /v1/agent does. `definition` is JSON.
void WriteAgentJson(Output& out, const Service& service, std::string_view hash = {});
void WriteAgentJson(Output& out, const Check& check, const Service* service, std::string_view definition = "{}",
                    EmptyTags empty_tags = EmptyTags::kArray);
// Some answers repeat their headers as fields.
void WriteQueryMeta(Output& out, bool known_leader, std::string_view consistency);

// Has one of everything, and "*" as the key of each map: shown, it tells a filter what may be asked for.
const Instance& SchemaSample();

}  // namespace quorate::frontend::consul
