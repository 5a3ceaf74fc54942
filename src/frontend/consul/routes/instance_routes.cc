// Handlers for /v1/quorate/instance/SERVICE/ID, with which a process registers itself without an agent.
//
// Each instance has a node of its own (coord/consul/instance_node.h) and a TTL check. A PUT states the whole instance,
// so the same request registers it, renews it, and repairs it after an expiry or a restore.
//
// Problem: the routes write a node, although they need only service:write.
//
// Rule: the node's name is a hash of the service and the id, and the handlers refuse any record at their keys that is
// not this instance's. Each write compares the indexes of the records that the handler has seen, so a record that
// appears meanwhile makes the write fail, and the handler starts again. The handlers never delete the node. Apply does
// that once it has no service left, so an instance that somebody else has put on the node survives.
#include "frontend/consul/routes/instance_routes.h"

#include <algorithm>
#include <cctype>
#include <memory>
#include <ranges>

#include "base/hex.h"
#include "base/sha256.h"
#include "coord/consul/instance_node.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "net/http/host_header.h"
#include "net/ip_address.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kInstanceServiceBytesMax = 256, kInstanceIdBytesMax = 128;
constexpr std::size_t kHostNameBytesMax = 253, kDnsLabelBytesMax = 63;
constexpr std::size_t kNodeHashBytes = 8;
constexpr std::uint64_t kInstanceTtlMinNs = kSecond, kInstanceTtlMaxNs = 24 * (3'600 * kSecond);
constexpr std::uint64_t kCriticalInstanceMaxNs = 60 * kSecond;
constexpr int kInstanceWriteAttempts = 4;

struct InstanceRecords {
  Node node;
  Service service;
  Check check;
};
using WantedInstance = std::shared_ptr<const InstanceRecords>;

// The stored records that have the keys of an InstanceRecords. Each may be null.
struct StoredInstance {
  StoredInstance(const Store& store, const InstanceRecords& wanted)
      : node(store.Find<Node>(KeyOf(wanted.node))),
        service(store.Find<Service>(KeyOf(wanted.service))),
        check(store.Find<Check>(KeyOf(wanted.check))) {}

  const Node* node;
  const Service* service;
  const Check* check;
};

// ---- Parsing

// Returns one DNS label. The hash keeps the letter case, because ACLs tell "web" from "Web".
std::string InstanceNodeName(std::string_view service, const std::string& service_and_id) {
  const std::string hash = HexBytes(Sha256::Of(service_and_id).substr(0, kNodeHashBytes));
  std::string name = Lower(service.substr(0, kDnsLabelBytesMax - hash.size() - 1)) + "-";
  std::ranges::replace(name, '_', '-');
  name.erase(0, name.find_first_not_of('-'));
  return name + hash;
}

// Authorizes the request, and returns the records with the fields that follow from its path.
Result<InstanceRecords> InstanceAtPath(const Call& call) {
  const std::string& path = call.request.name;
  const std::size_t slash = path.find('/');
  const std::string name = path.substr(0, slash), id = slash == path.npos ? "" : path.substr(slash + 1);
  RETURN_IF_ERROR(CheckInstanceService(name));
  if (!IsPlainName(id) || id.size() > kInstanceIdBytesMax)
    return BadRequest("quorate: the id of an instance has 1 to 128 letters, digits, '-' or '_'");
  if (!call.rights().CanWrite(Resource::kService, name)) return Denied("Missing service:write on " + name);
  if (call.api.group().feed.feature_level() < kInstanceNodeLevel)
    return Error("quorate: instances need feature level 13: see `quorate upgrade`");

  const std::string node = InstanceNodeName(name, path);
  return InstanceRecords{
      .node = {.name = node, .datacenter = call.options().datacenter, .meta = {{kInstanceMetaKey, path}}},
      .service = {.node = node, .id = id, .name = name},
      .check = {.node = node,
                .id = "service:" + id,
                .name = "Service '" + name + "' check",
                .status = kPassing,
                .service_id = id,
                .service_name = name,
                .type = "ttl"}};
}

bool IsInstanceHostName(std::string_view text) {
  const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  const auto is_label = [](const auto& label) { return !label.empty() && label.size() <= kDnsLabelBytesMax; };
  if (text.ends_with('.')) text.remove_suffix(1);
  // A name that ends in a number is a mistyped IP address.
  const bool ends_in_number = text.substr(text.rfind('.') + 1).find_first_not_of("0123456789") == text.npos;
  return !ends_in_number && text.size() <= kHostNameBytesMax && std::ranges::all_of(text, is_allowed) &&
         std::ranges::all_of(std::views::split(text, '.'), is_label);
}

Result<std::string> ChooseInstanceAddress(const Call& call, const std::string& given) {
  const auto ip = net::IpAddress::Parse(given.empty() ? net::HostWithoutPort(call.peer()) : given);
  const bool is_wildcard = ip && ip->bytes().find_first_not_of('\0') == std::string_view::npos;
  if (ip && !is_wildcard) return ip->ToString();
  if (!ip && IsInstanceHostName(given)) return given;
  return BadRequest("quorate: Address must be the IP address or the host name at which others reach the instance");
}

Status ReadInstanceBody(const Call& call, InstanceRecords* records) {
  Service& service = records->service;
  Input in(call.request.body);
  const std::string address = in["Address"].Text();
  service.port = in["Port"].Number();
  service.tags = in["Tags"].List();
  service.meta = in["Meta"].Map();
  const std::uint64_t ttl_ns = in["TTL"].Duration();
  in.root().RejectUnknownFields();
  RETURN_IF_ERROR(in.status());

  if (service.port < 0 || service.port > UINT16_MAX) return BadRequest("quorate: Port must be from 0 to 65535");
  if (ttl_ns < kInstanceTtlMinNs || ttl_ns > kInstanceTtlMaxNs)
    return BadRequest("quorate: TTL must be from 1s to 24h");
  if (const std::string error = ValidateMeta(service.meta); !error.empty())
    return BadRequest("Invalid Service Meta: " + error);
  ASSIGN_OR_RETURN(service.address, ChooseInstanceAddress(call, address));

  records->node.address = service.address;
  records->check.definition.ttl_ns = ttl_ns;
  records->check.definition.deregister_after_ns = std::min(ttl_ns, kCriticalInstanceMaxNs);
  return {};
}

// ---- Comparing with the catalog

Status CheckOwnsRecords(const StoredInstance& stored, const InstanceRecords& wanted) {
  const bool owns_node = stored.node == nullptr || ContainsAll(stored.node->meta, wanted.node.meta);
  const bool owns_service = stored.service == nullptr || stored.service->name == wanted.service.name;
  const bool owns_check = stored.check == nullptr || stored.check->service_id == wanted.service.id;
  if (owns_node && owns_service && owns_check) return {};
  return Denied("another registration uses the node " + wanted.node.name + ": choose another id");
}

// Returns `record` with the indexes of `stored`. A Verb::kCas of it succeeds only while `stored` is current.
template <class Record>
Record WithIndexesOf(const Record* stored, Record record) {
  record.create_index = stored == nullptr ? 0 : stored->create_index;
  record.modify_index = stored == nullptr ? 0 : stored->modify_index;
  return record;
}

template <class Record>
bool IsStoredAs(const Record* stored, const Record& wanted) {
  return stored != nullptr && Pack(*stored).bytes == Pack(WithIndexesOf(stored, wanted)).bytes;
}

// Returns the instance's check if the instance is stored as wanted and is passing. Otherwise returns null.
const Check* FindRenewableCheck(const Store& store, const InstanceRecords& wanted) {
  const StoredInstance stored(store, wanted);
  const bool is_passing = stored.check != nullptr && stored.check->status == kPassing &&
                          stored.check->service_id == wanted.service.id &&
                          stored.check->definition == wanted.check.definition;
  const bool is_unchanged =
      is_passing && IsStoredAs(stored.node, wanted.node) && IsStoredAs(stored.service, wanted.service);
  const bool has_timer = is_unchanged && store.Find<Timer>(TimerName(TimerKind::kCheck, KeyOf(wanted.check)));
  return has_timer ? stored.check : nullptr;
}

// ---- Writes. They require that the local state is newer than the request.

Status RespondWithInstanceNode(Call& call, const InstanceRecords& wanted) {
  call.api.renewals().ScheduleExpiry(wanted.check);
  return call.SendJson(Output().Object().Text("Node", wanted.node.name));
}

// Returns the operations that turn `stored` into the wanted state. They must fail if `stored` is out of date.
using InstancePlan = Operations (*)(const StoredInstance& stored, const InstanceRecords& wanted);

Operations PlanRegistration(const StoredInstance& stored, const InstanceRecords& wanted) {
  return {Op(Verb::kCas, WithIndexesOf(stored.node, wanted.node)),
          Op(Verb::kCas, WithIndexesOf(stored.service, wanted.service)),
          Op(Verb::kCas, WithIndexesOf(stored.check, wanted.check))};
}

Operations PlanRemoval(const StoredInstance& stored, const InstanceRecords&) {
  if (stored.service == nullptr) return {};
  return {Op(Verb::kDeleteCas, *stored.service)};
}

Status ChangeInstance(Call& call, const WantedInstance& wanted, InstancePlan plan,
                      int attempts = kInstanceWriteAttempts) {
  const StoredInstance stored(call.store(), *wanted);
  RETURN_IF_ERROR(CheckOwnsRecords(stored, *wanted));
  const Operations operations = plan(stored, *wanted);
  if (operations.empty()) return RespondWithInstanceNode(call, *wanted);

  return call.Propose(operations, [wanted, plan, attempts](Call& resumed, const Outcome& outcome) {
    if (outcome.failures.empty()) return RespondWithInstanceNode(resumed, *wanted);
    return attempts > 1 ? ChangeInstance(resumed, wanted, plan, attempts - 1) : Error(outcome.failures[0].message);
  });
}

// ---- Handlers

Status PutInstance(Call& call) {
  ASSIGN_OR_RETURN(InstanceRecords records, InstanceAtPath(call));
  RETURN_IF_ERROR(ReadInstanceBody(call, &records));
  const auto wanted = std::make_shared<const InstanceRecords>(std::move(records));

  // The renewal serves as a read barrier. The instance may have expired or changed before it was applied.
  const auto confirm = [wanted](Call& resumed) {
    if (FindRenewableCheck(resumed.store(), *wanted) != nullptr) return RespondWithInstanceNode(resumed, *wanted);
    return ChangeInstance(resumed, wanted, PlanRegistration);
  };
  const Check* check = FindRenewableCheck(call.store(), *wanted);
  if (check != nullptr && call.RenewInBatch(*check, confirm)) return {};
  if (call.WaitForBarrier()) return {};
  if (check == nullptr) return ChangeInstance(call, wanted, PlanRegistration);
  return call.Write({Op(Verb::kRenew, Check{check->node, check->id})},
                    [confirm](Call& resumed, const Outcome&) { return confirm(resumed); });
}

Status DeleteInstance(Call& call) {
  ASSIGN_OR_RETURN(InstanceRecords records, InstanceAtPath(call));
  return ChangeInstance(call, std::make_shared<const InstanceRecords>(std::move(records)), PlanRemoval);
}

}  // namespace

Status CheckInstanceService(std::string_view name) {
  if (!IsPlainName(name) || name.size() > kInstanceServiceBytesMax)
    return BadRequest("quorate: the name of a service has 1 to 256 letters, digits, '-' or '_'");
  return Lower(name) == kConsulService ? BadRequest("quorate: the service consul is reserved for the members")
                                       : Status();
}

Routes InstanceRoutes() {
  return {
      {"PUT", "/v1/quorate/instance/", PutInstance, Route::kBlindWrite},
      {"DELETE", "/v1/quorate/instance/", DeleteInstance},
  };
}

}  // namespace quorate::frontend::consul
