// Handlers for /v1/quorate/services, which give `quorate services` a compact overview of the catalog.
//
// A response is one page, so that neither its size nor its time on the main thread grows with the catalog. If it has a
// field "Next", the caller passes that as ?after= to get the following page. Pages are not one snapshot.
#include <algorithm>
#include <array>
#include <map>

#include "base/hex.h"
#include "frontend/consul/call.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kInstancesPerPage = 2'000, kOverviewPageBytes = 1 << 20;
constexpr std::size_t kShownOutputBytes = 1'024, kShownChecksMax = 16;

enum InstanceHealth : std::uint8_t { kHealthPassing, kHealthWarning, kHealthCritical };
constexpr std::array kHealthNames{kPassing, kWarning, kCritical};

// As for ?passing, any other status than passing fails. As for DNS, only critical is worse than a warning.
InstanceHealth WorstHealthOf(const Instance& instance) {
  if (instance.AnyCheck([](const Check* check) { return check->status == kCritical; })) return kHealthCritical;
  const bool fails = instance.AnyCheck([](const Check* check) { return check->status != kPassing; });
  return fails ? kHealthWarning : kHealthPassing;
}

Result<std::string> FirstKeyOfPage(const Request& request) {
  const std::optional<std::string> last = ParseHexBytes(request["after"]);
  if (!last) return BadRequest("quorate: ?after= takes the field Next of the previous page");
  return last->empty() ? std::string() : *last + '\0';
}

// Calls `add` for the visible instances of one page. It returns how many bytes it has added to the response. Returns
// the field "Next", which is empty after the last page. Hidden instances do not count, so it never names one.
template <class Add>
std::string VisitPage(const Call& call, Store::Range<Service> services, Add add) {
  if (!call.rights().CanSeeAnyInstance()) return "";
  std::size_t count = 0, bytes = 0;
  Instance previous;
  for (const Service& service : services) {
    const bool is_visible =
        call.rights().CanRead(Resource::kService, service.name) && call.rights().CanRead(Resource::kNode, service.node);
    if (!is_visible) continue;
    Instance instance = InstanceOf(call.store(), service, previous.node == nullptr ? nullptr : &previous);
    if (instance.node == nullptr) continue;  // An import may be incomplete.

    bytes += add(instance);
    previous = std::move(instance);
    if (++count == kInstancesPerPage || bytes >= kOverviewPageBytes) return HexBytes(KeyOf(service));
  }
  return "";
}

// A service may appear on several pages, and the caller adds its counts up.
Status CountInstances(Call& call) {
  ASSIGN_OR_RETURN(const std::string from, FirstKeyOfPage(call.request));
  std::map<std::string_view, std::array<std::uint64_t, kHealthNames.size()>> counts;
  const std::string next = VisitPage(call, call.store().All<Service>({}, from), [&counts](const Instance& instance) {
    const auto [entry, is_new] = counts.try_emplace(instance.service->name);
    ++entry->second[WorstHealthOf(instance)];
    return is_new ? entry->first.size() : 0;
  });

  Output out;
  out.Object().TextIfNotEmpty("Next", next).Array("Services");
  for (const auto& [name, count] : counts) {
    out.Object().Text("Name", name).Number("Passing", count[kHealthPassing]);
    out.Number("Warning", count[kHealthWarning]).Number("Critical", count[kHealthCritical]).End();
  }
  return call.SendJson(out);
}

std::string DescribeInstance(const Instance& instance) {
  const Service& service = *instance.service;
  Output out;
  out.Object().Text("ID", service.id).Text("Node", instance.node->name);
  out.Text("Address", service.address.empty() ? instance.node->address : service.address).Signed("Port", service.port);
  out.Tags("Tags", service.tags).Text("Health", kHealthNames[WorstHealthOf(instance)]).Array("Failing");

  std::size_t shown = 0;
  instance.AnyCheck([&out, &shown](const Check* check) {
    if (check->status == kPassing) return false;
    out.Object().Text("Name", check->name.empty() ? check->id : check->name).Text("Status", check->status);
    out.Text("Output", std::string_view(check->output).substr(0, kShownOutputBytes)).End();
    return ++shown == kShownChecksMax;
  });
  return out.Take();
}

Status DescribeInstances(Call& call) {
  ASSIGN_OR_RETURN(const std::string from, FirstKeyOfPage(call.request));
  Output out;
  out.Object().Array("Instances");
  const auto services = call.store().Lookup<Service>(By::kName, Lower(call.request.name), from);
  const std::string next = VisitPage(call, services, [&out](const Instance& instance) {
    const std::string json = DescribeInstance(instance);
    out.Raw({}, json);
    return json.size();
  });
  return call.SendJson(out.End().TextIfNotEmpty("Next", next));
}

}  // namespace

Routes OverviewRoutes() {
  return {
      {"GET", "/v1/quorate/services", CountInstances},
      {"GET", "/v1/quorate/services/", DescribeInstances, 0, "Missing service name"},
  };
}

}  // namespace quorate::frontend::consul
