// Handlers for /v1/event. Events go through the Raft log, so all members see the same events in the same order.
#include <algorithm>
#include <charconv>

#include "frontend/consul/call.h"
#include "frontend/consul/query/pattern.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kEventBytesMax = 512;

void WriteEvent(Output& out, const Event& event) {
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
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kEvent, event.name));
  if (Pack(event).bytes.size() > kEventBytesMax)
    return Error("user event exceeds configured limit of 512 bytes before encoding");
  for (const char* filter : {"node", "service", "tag"}) {
    const std::string error = Pattern(request[filter]).error();
    if (!error.empty()) return Error(std::string("Invalid ") + filter + " filter: " + error);
  }
  return call.Write({Op(Verb::kSet, event)}, [event](Call& resumed, const Outcome&) {
    Output out;
    WriteEvent(out, event);
    return resumed.SendJson(out);
  });
}

// Returns true if the event's filters match the node. This runs in a Renderer: it reports its work to `out`, and its
// result is meaningless once `out` is full.
bool IsForNode(const Event& event, const std::string& node, const std::vector<const Service*>& services, Output& out) {
  if (event.node_filter.empty() && event.service_filter.empty()) return true;
  if (!out.ChargeWork(Pattern::CostOfCompiling(event.node_filter + event.service_filter + event.tag_filter)))
    return false;
  const auto matches = [&out](const Pattern& pattern, std::string_view text) {
    return !out.ChargeWork(pattern.CostOf(text)) || pattern.Matches(text);
  };
  if (!event.node_filter.empty() && !matches(Pattern(event.node_filter), node)) return false;
  if (event.service_filter.empty()) return true;
  const Pattern id(event.service_filter), tag(event.tag_filter);
  for (const Service* service : services) {
    if (!matches(id, service->id)) continue;
    if (event.tag_filter.empty()) return true;
    for (const std::string_view service_tag : service->tags) {
      if (matches(tag, service_tag)) return true;
    }
  }
  return false;
}

// Derives an index from an event id. Clients use the same formula to find out which events are new.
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
  std::vector<const Event*> events;
  for (const Event& event : call.store().All<Event>()) {
    if ((name.empty() || event.name == name) && call.rights().CanRead(Resource::kEvent, event.name))
      events.push_back(&event);
  }
  std::vector<const Service*> services;
  if (std::ranges::any_of(events, [](const Event* event) { return !event->service_filter.empty(); })) {
    for (const Service& service : call.store().Lookup<Service>(By::kNode, Lower(call.node())))
      services.push_back(&service);
  }
  const auto index = std::make_shared<Index>();
  auto render = [events = std::move(events), services = std::move(services), node = call.node(), index](Output& out) {
    *index = 1;
    out.Array();
    for (const Event* event : events) {
      if (!IsForNode(*event, node, services, out)) continue;
      WriteEvent(out, *event);
      *index = IndexOfEvent(event->id);
    }
    return Status();
  };
  const std::string topic = TopicOf(TopicKind::kEvents);
  auto respond = [index, topic, listed_at = IndexOf(call.store(), topic)](Call& resumed, Output& out) {
    if (*index == resumed.request.index) {
      // An event may have been fired while the list was built in the background.
      if (IndexOf(resumed.store(), topic) != listed_at) return ListEvents(resumed);
      if (resumed.WaitForChange({topic})) return Status();
    }
    resumed.AddHeader("X-Consul-Index", std::to_string(*index));
    return Call::SendRenderedJson(resumed, out);
  };
  return call.RenderJson(std::move(render), RenderQueue::kPatterns, std::move(respond));
}

}  // namespace

Routes EventRoutes() {
  return {
      {"PUT", "/v1/event/fire/", FireEvent, Route::kBlindWrite, "Missing name"},
      {"GET", "/v1/event/list", ListEvents, Route::kLocal},
  };
}

}  // namespace quorate::frontend::consul
