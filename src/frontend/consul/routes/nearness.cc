#include "frontend/consul/routes/nearness.h"

#include <cmath>
#include <limits>
#include <map>
#include <optional>

namespace quorate::frontend::consul {
namespace {

constexpr double kUnknownDistance = std::numeric_limits<double>::infinity();

std::optional<Coordinate> CoordinateOf(const Store& store, std::string_view node) {
  const Note* note = store.Find<Note>(kCoordinateNote + Lower(node));
  return note == nullptr ? std::nullopt : std::optional(Coordinate(Input(note->text).root()));
}

double Distance(const std::optional<Coordinate>& from, const std::optional<Coordinate>& to) {
  if (!from || !to || from->place.size() != to->place.size()) return kUnknownDistance;
  double distance = 0;
  for (std::size_t at = 0; at < to->place.size(); ++at)
    distance += (from->place[at] - to->place[at]) * (from->place[at] - to->place[at]);
  distance = std::sqrt(distance) + from->height + to->height + from->adjustment + to->adjustment;
  return std::isfinite(distance) ? distance : kUnknownDistance;
}

}  // namespace

Coordinate::Coordinate(Value json)
    : error(json["Error"].Real()), adjustment(json["Adjustment"].Real()), height(json["Height"].Real()) {
  for (const Value& part : json["Vec"].Items()) place.push_back(part.Real());
}

void SortByNearness(const Store& store, std::string_view to, std::vector<Instance>* instances) {
  if (to.empty()) return;
  const std::optional<Coordinate> origin = CoordinateOf(store, to);
  std::multimap<double, Instance> sorted;
  for (Instance& one : *instances) {
    const std::string node = KeyOf(*one.node);
    sorted.emplace(node == Lower(to) ? -kUnknownDistance : Distance(origin, CoordinateOf(store, node)), std::move(one));
  }
  instances->clear();
  for (auto& [distance, one] : sorted) instances->push_back(std::move(one));
}

}  // namespace quorate::frontend::consul
