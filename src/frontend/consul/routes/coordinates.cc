#include "frontend/consul/routes/coordinates.h"

#include <cmath>
#include <limits>
#include <map>
#include <optional>

namespace quorate::frontend::consul {
namespace {

constexpr double kUnknownDistance = std::numeric_limits<double>::infinity();

std::optional<Coordinate> CoordinateOf(const Store& store, std::string_view node) {
  const Note* note = store.Find<Note>(kCoordinateNotePrefix + Lower(node));
  return note == nullptr ? std::nullopt : std::optional(Coordinate(Input(note->text).root()));
}

double Distance(const std::optional<Coordinate>& from, const std::optional<Coordinate>& to) {
  if (!from || !to || from->vec.size() != to->vec.size()) return kUnknownDistance;
  double distance = 0;
  for (std::size_t i = 0; i < to->vec.size(); ++i)
    distance += (from->vec[i] - to->vec[i]) * (from->vec[i] - to->vec[i]);
  distance = std::sqrt(distance) + from->height + to->height;
  // As in Consul, the adjustments apply only if the distance stays positive.
  if (const double adjusted = distance + from->adjustment + to->adjustment; adjusted > 0) distance = adjusted;
  return std::isfinite(distance) ? distance : kUnknownDistance;
}

}  // namespace

Coordinate::Coordinate(Value json)
    : error(json["Error"].Double()), adjustment(json["Adjustment"].Double()), height(json["Height"].Double()) {
  for (const Value& part : json["Vec"].Items()) vec.push_back(part.Double());
}

void SortByDistance(const Store& store, std::string_view origin_node, std::vector<Instance>* instances) {
  if (origin_node.empty()) return;
  const std::optional<Coordinate> origin = CoordinateOf(store, origin_node);
  std::multimap<double, Instance> sorted;
  for (Instance& instance : *instances) {
    const std::string node = KeyOf(*instance.node);
    sorted.emplace(node == Lower(origin_node) ? -kUnknownDistance : Distance(origin, CoordinateOf(store, node)),
                   std::move(instance));
  }
  instances->clear();
  for (auto& [distance, instance] : sorted) instances->push_back(std::move(instance));
}

}  // namespace quorate::frontend::consul
