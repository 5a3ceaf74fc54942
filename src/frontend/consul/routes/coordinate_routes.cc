// Handlers for /v1/coordinate.
#include <array>
#include <charconv>

#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/coordinates.h"

namespace quorate::frontend::consul {
namespace {

std::string FormatDouble(double number) {
  std::array<char, 32> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), number).ptr};
}

Status UpdateCoordinate(Call& call) {
  Input in(call.request.body);
  const std::string node = ParseName(in["Node"]);
  const Coordinate coordinate(in["Coord"]);
  RETURN_IF_ERROR(FinishRequest(in));
  if (coordinate.vec.size() != Coordinate::kDimensions) return Error("incompatible coordinate");
  if (!call.rights().CanChange(call.store(), Node{node})) return Denied();
  if (call.store().Find<Node>(Lower(node)) == nullptr) return call.Send(200);
  Output out;
  out.Object().Array("Vec");
  for (const double part : coordinate.vec) out.Raw({}, FormatDouble(part));
  out.End()
      .Raw("Error", FormatDouble(coordinate.error))
      .Raw("Adjustment", FormatDouble(coordinate.adjustment))
      .Raw("Height", FormatDouble(coordinate.height));
  return call.Write({Op(Verb::kSet, Note{kCoordinateNotePrefix + node, out.Take()})}, Call::RespondEmpty);
}

Status ListCoordinates(Call& call) {
  if (call.BlockIfUnchanged(TopicKind::kNotes)) return {};
  const std::string requested_node = Lower(call.request.name);
  if (!call.rights().CanReadAny(Resource::kNode)) return requested_node.empty() ? call.SendJson("[]") : call.Send(404);
  std::vector<std::pair<std::string_view, const Note*>> items;
  for (const Note& note : call.store().All<Note>(kCoordinateNotePrefix + requested_node)) {
    const std::string_view node = std::string_view(note.id).substr(std::string_view(kCoordinateNotePrefix).size());
    if (!requested_node.empty() && (Lower(node) != requested_node || !Input(note.text).root())) break;
    if (call.rights().CanRead(Resource::kNode, node)) items.emplace_back(node, &note);
  }
  if (items.empty() && !requested_node.empty()) return call.Send(404);
  return call.RenderArray(std::move(items), [](Output& out, const auto& item) {
    Input coordinate(item.second->text);  // A restored snapshot may contain arbitrary text here.
    if (coordinate.root())
      out.Object().Text("Node", item.first).Text("Segment", "").Raw("Coord", coordinate.root().raw()).End();
  });
}

Status ListDatacenterCoordinates(Call& call) {
  Output out;
  out.Array().Object().Text("Datacenter", call.options().datacenter).Text("AreaID", "wan").Array("Coordinates");
  for (const Member& member : call.api.group().members())
    out.Object().Text("Node", member.name).Text("Segment", "").Raw("Coord", kDefaultCoordinateJson).End();
  return call.SendJson(out);
}

}  // namespace

Routes CoordinateRoutes() {
  return {
      {"PUT", "/v1/coordinate/update", UpdateCoordinate},
      {"GET", "/v1/coordinate/nodes", ListCoordinates},
      {"GET", "/v1/coordinate/node/", ListCoordinates, 0, "Missing node name"},
      {"GET", "/v1/coordinate/datacenters", ListDatacenterCoordinates, Route::kLocal | Route::kNoToken},
  };
}

}  // namespace quorate::frontend::consul
