// Network coordinates, which order results by distance from a node. Quorate measures no latencies; it uses only the
// coordinates that clients send to /v1/coordinate/update. SortByDistance reads the store, so it runs on the main
// thread.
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

// Sorts the instances on `origin_node` first and those without a known distance last. The sort is stable. Does nothing
// if `origin_node` is empty.
void SortByDistance(const Store& store, std::string_view origin_node, std::vector<Instance>* instances);

}  // namespace quorate::frontend::consul
