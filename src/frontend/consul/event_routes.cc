// /v1/event. Events go through the log, so all members have the same in the same order.
#include <algorithm>
#include <charconv>

#include "frontend/consul/call.h"
#include "frontend/consul/pattern.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kEventBytesMax = 512;

void ShowEvent(Output& out, const Event& event) {
  out.Object().Text("ID", event.id).Text("Name", event.name).Base64("Payload", event.payload);
  out.Text("NodeFilter", event.node_filter)
      .Text("ServiceFilter", event.service_filter)
      .Text("TagFilter", event.tag_filter);
  out.Number("Version", 1).Number("LTime", event.create_index).End();
}

Status FireEvent(Call& call) {
  const Request& request = call.request;
  const Event event{NewUuid(call.api.group().random),
                    request.name,
                    request.body,
                    request["node"],
                    request["service"],
                    request["tag"]};
  if (!event.tag_filter.empty() && event.service_filter.empty())
    return Error("Cannot provide tag filter without service filter");
  for (const char* filter : {"node", "service", "tag"}) {
    const std::string fault = Pattern(request[filter]).fault();
    if (!fault.empty()) return Error(std::string("Invalid ") + filter + " filter: " + fault);
  }
  RETURN_IF_ERROR(call.Need(Level::kWrite, Resource::kEvent, event.name));
  if (Pack(event).bytes.size() > kEventBytesMax)
    return Error("user event exceeds configured limit of 512 bytes before encoding");
  return call.Write({Op(Verb::kSet, event)}, [event](Call& same, const Outcome&) {
    Output out;
    ShowEvent(out, event);
    return same.Json(out);
  });
}

bool IsForThisNode(const Call& call, const Event& event) {
  if (!event.node_filter.empty() && !Pattern(event.node_filter).Finds(call.node())) return false;
  if (event.service_filter.empty()) return true;
  const Pattern id(event.service_filter), tag(event.tag_filter);
  for (const Service& service : call.store().Linked<Service>(By::kNode, Lower(call.node()))) {
    const auto fits = [&tag](const std::string& has) { return tag.Finds(has); };
    if (id.Finds(service.id) && (event.tag_filter.empty() || std::ranges::any_of(service.tags, fits))) return true;
  }
  return false;
}

// Clients compute the same from an id, to find what is new.
Index IndexOfEvent(std::string id) {
  std::erase(id, '-');
  id.resize(32);
  Index high = 0, low = 0;
  std::from_chars(id.data(), id.data() + 16, high, 16);
  std::from_chars(id.data() + 16, id.data() + 32, low, 16);
  return high ^ low;
}

Status ListEvents(Call& call) {
  const std::string& name = call.request["name"];
  Index index = 1;
  Output out;
  out.Array();
  for (const Event& event : call.store().All<Event>()) {
    if ((!name.empty() && event.name != name) || !call.rights().Reads(Resource::kEvent, event.name) ||
        !IsForThisNode(call, event))
      continue;
    ShowEvent(out, event);
    index = IndexOfEvent(event.id);
  }
  if (index == call.request.index && call.Awaits({TopicOf(About::kEvents)})) return {};
  call.Header("X-Consul-Index", std::to_string(index));
  return call.Json(out);
}

}  // namespace

Routes EventRoutes() {
  return {
      {"PUT", "/v1/event/fire/", FireEvent, Route::kBlind, "Missing name"},
      {"GET", "/v1/event/list", ListEvents, Route::kLocal},
  };
}

}  // namespace quorate::frontend::consul
