// Records as Consul's JSON. Each function writes one object. Thread rule: plain functions.
#pragma once

#include <string_view>

#include "coord/consul/instances.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

// Without tags Consul says [] on most routes, and null on these.
enum class NoTags : std::uint8_t { kEmpty, kNull };

void WriteJson(Output& out, const Entry& entry);
void WriteJson(Output& out, const Session& session);
void WriteJson(Output& out, const Node& node);
void WriteJson(Output& out, const Service& service, NoTags none = NoTags::kEmpty);
// `service` is that of the check. It is needed only if the check shows its tags (coord/consul/check_tags.h).
void WriteJson(Output& out, const Check& check, const Service* service, NoTags none = NoTags::kEmpty);
void WriteJson(Output& out, const Instance& instance, NoTags none = NoTags::kEmpty);
void WriteCatalogService(Output& out, const Instance& instance);  // as the catalogue does
// As /v1/agent does. `definition` is JSON.
void WriteAgentJson(Output& out, const Service& service, std::string_view hash = {});
void WriteAgentJson(Output& out, const Check& check, const Service* service, std::string_view definition = "{}",
               NoTags none = NoTags::kEmpty);
// Some answers repeat their headers as fields.
void WriteQueryMeta(Output& out, bool known_leader, std::string_view consistency);

// Has one of everything, and "*" as the key of each map: shown, it tells a filter what may be asked for.
const Instance& Specimen();

}  // namespace quorate::frontend::consul
