// Which nodes are near one: itself, then by the coordinates that were put to /v1/coordinate/update. Nobody measures any
// here. Thread rule: the store's.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "coord/consul/instances.h"
#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

struct Coordinate {
  static constexpr std::size_t kDimensions = 8;
  explicit Coordinate(Value json);

  std::vector<double> vec;
  double error = 0, adjustment = 0, height = 0;
};
inline constexpr std::string_view kDefaultCoordinateJson =
    R"({"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Adjustment":0,"Height":0.00001})";

// Those equally far stay in their order; all do if `to` is empty.
void SortByDistance(const Store& store, std::string_view origin_node, std::vector<Instance>* instances);

}  // namespace quorate::frontend::consul
