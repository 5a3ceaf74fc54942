// Converts between the protobuf messages of quorate.v1.Spaces and the internal types. Any thread.
#pragma once

#include "base/result.h"
#include "coord/space/space_table.h"
#include "quorate/spaces.pb.h"
#include "spaces/placement/placement.h"
#include "spaces/replicas/replica_report.h"

namespace quorate::server {

Status ParseLeaderZones(const std::string& list, std::vector<std::string>* zones);
// Copies the settings that `request` specifies into `space`. Never changes the name or the protocol.
Status ApplySpaceSettings(const v1::SpaceRequest& request, coord::Space& space);

v1::SpaceInfo MakeSpaceInfo(const coord::Space& space, const spaces::Nodes& nodes, const spaces::Reports& reports);
// Describes `default`, which has no row in the space table. `space` supplies only the settings.
v1::SpaceInfo MakeDefaultSpaceInfo(coord::Space space, const spaces::Nodes& nodes, const spaces::Reports& reports);
v1::ListSpacesResponse MakeSpaceList(const coord::SpaceTable& table, const spaces::Nodes& nodes,
                                     const spaces::Reports& reports);
std::string NameOfNode(const spaces::Nodes& nodes, coord::NodeTag node);

}  // namespace quorate::server
