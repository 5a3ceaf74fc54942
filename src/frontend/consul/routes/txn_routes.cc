// The handler for /v1/txn.
#include <algorithm>
#include <map>

#include "coord/consul/check_tags.h"
#include "coord/consul/result_collector.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/format.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::pair<std::string_view, Verb> kVerbs[] = {{"set", Verb::kSet},
                                                        {"cas", Verb::kCas},
                                                        {"get", Verb::kGet},
                                                        {"delete", Verb::kDelete},
                                                        {"delete-cas", Verb::kDeleteCas},
                                                        {"delete-tree", Verb::kDeleteTree},
                                                        {"lock", Verb::kLock},
                                                        {"unlock", Verb::kUnlock},
                                                        {"get-or-empty", Verb::kGetOrEmpty},
                                                        {"get-tree", Verb::kGetTree},
                                                        {"check-index", Verb::kCheckIndex},
                                                        {"check-session", Verb::kCheckSession},
                                                        {"check-not-exists", Verb::kCheckNotExists}};

Result<Verb> VerbOf(const std::string& kind, const std::string& name) {
  for (const auto& [verb_name, verb] : kVerbs) {
    if (verb_name == name && (kind == "KV" || verb <= Verb::kDeleteCas || verb == Verb::kGet)) return verb;
  }
  return Error("unknown " + kind + " verb " + Quote(name));
}

// The get verbs are always allowed. WriteResult omits the entries that the token may not read.
bool IsKeyVerbAllowed(const Rights& rights, Verb verb, const std::string& key) {
  if (verb == Verb::kDeleteTree) return rights.CanWriteTree(key);
  if (verb == Verb::kCheckIndex || verb == Verb::kCheckSession) return rights.CanRead(Resource::kKey, key);
  return (IsReadOnly(verb) && verb != Verb::kCheckNotExists) || rights.CanWrite(Resource::kKey, key);
}

Result<Operation> KeyOperation(const Call& call, Verb verb, Value json) {
  Entry entry = ParseEntry(json);
  entry.modify_index = json["Index"].Unsigned();
  if (const std::uint64_t max_bytes = call.options().value_bytes_max; entry.value.size() > max_bytes) {
    return Status::OutOfRange("Value for key " + Quote(entry.key) + " is too large (" +
                              std::to_string(entry.value.size()) + " > " + std::to_string(max_bytes) + " bytes)");
  }
  if (entry.key.empty() && verb != Verb::kDeleteTree) return Error("Must provide key");
  if (!IsKeyVerbAllowed(call.rights(), verb, entry.key)) return Denied();
  // Do not read a tree in which the token can see nothing. WriteResult also omits the result of the substitute verb.
  if (verb == Verb::kGetTree && !call.rights().CanReadAny(Resource::kKey, entry.key)) verb = Verb::kGetOrEmpty;
  return Op(verb, entry);
}

template <class Record>
Result<Operation> CatalogOperation(const Call& call, Verb verb, const Record& record, const Status& validation) {
  if (verb == Verb::kGet) return Op(verb, record);
  RETURN_IF_ERROR(validation);
  if (!call.rights().CanChange(call.store(), record)) return Denied();
  return Op(verb, record);
}

Result<Operation> OperationOf(const Call& call, std::string_view kind, Verb verb, Value json) {
  if (kind == "KV") return KeyOperation(call, verb, json);
  if (kind == "Node") {
    Node node = ParseNode(json["Node"]);
    return CatalogOperation(call, verb, node, NormalizeNode(call.options(), &node));
  }
  if (kind == "Service") {
    Service service = ParseService(json["Service"]);
    RejectMeshFields(json["Service"]);
    service.node = ParseName(json["Node"]);
    return CatalogOperation(call, verb, service, NormalizeService(&service));
  }
  Check check = ParseCheck(json["Check"]);
  if (check.id.empty()) check.id = check.name;
  return CatalogOperation(call, verb, check, {});
}

// Copies of the services whose tags are linked by checks in the results, by key. Only the tags are filled in.
using LinkedServices = std::map<std::string, Service>;

LinkedServices LinkedServicesOf(const Store& store, const Outcome& outcome) {
  LinkedServices services;
  for (const PackedRecord& result : outcome.results) {
    const std::optional<Check> check = Unpack<Check>(result);
    if (const Service* service = check ? LinkedService(store, *check) : nullptr)
      services[KeyOf(*service)].tags = service->tags;
  }
  return services;
}

void WriteResult(Output& out, const Rights& rights, const PackedRecord& result, const LinkedServices& services) {
  if (const auto entry = Unpack<Entry>(result); entry && rights.CanRead(Resource::kKey, entry->key)) {
    WriteJson(out.Object().Key("KV"), *entry);
  } else if (const auto node = Unpack<Node>(result); node && rights.CanRead(Resource::kNode, node->name)) {
    WriteJson(out.Object().Key("Node"), *node);
  } else if (const auto service = Unpack<Service>(result);
             service && rights.CanRead(Resource::kService, service->name)) {
    WriteJson(out.Object().Key("Service"), *service, EmptyTags::kNull);
  } else if (const auto check = Unpack<Check>(result); check && rights.CanSeeIgnoringNode(*check)) {
    const auto linked = services.find(NodeScopedKey(check->node, check->service_id));
    WriteJson(out.Object().Key("Check"), *check, linked == services.end() ? nullptr : &linked->second,
              EmptyTags::kNull);
  } else {
    return;
  }
  out.End();
}

Status RespondToTxn(Call& call, Outcome outcome, bool has_writes) {
  const int status = outcome.failures.empty() ? 200 : 409;
  if (!has_writes) call.AddLeaderHeaders();
  LinkedServices services = LinkedServicesOf(call.store(), outcome);
  auto render = [outcome = std::move(outcome), services = std::move(services), rights = call.shared_rights(),
                 has_writes, known_leader = call.api.leaderless_ns() == 0](Output& out) {
    if (outcome.failures.empty()) {
      out.Object().Array("Results");
      for (const PackedRecord& result : outcome.results) {
        if (out.ChargeWork(result.bytes.size())) WriteResult(out, *rights, result, services);
      }
      out.End().Raw("Errors", "null");
    } else {
      out.Object().Raw("Results", "null").Array("Errors");
      for (const Failure& failure : outcome.failures)
        out.Object().Number("OpIndex", failure.operation).Text("What", failure.message).End();
      out.End();
    }
    if (!has_writes) WriteQueryMeta(out, known_leader, "");
    return Status();
  };
  return call.RenderJson(std::move(render), RenderQueue::kPlain,
                         [status](Call& resumed, Output& out) { return resumed.Send(status, kJsonType, out.Take()); });
}

// Estimates how many bytes the reads among `operations` return. A catalog record counts as kJsonBytesMax.
std::uint64_t EstimateBytesRead(const Store& store, const Operations& operations) {
  std::uint64_t bytes = 0;
  for (const auto& [verb, record] : operations) {
    if (verb != Verb::kGet && verb != Verb::kGetOrEmpty && verb != Verb::kGetTree) continue;
    const std::optional<Entry> requested = Unpack<Entry>(record);
    if (!requested) {
      bytes += kJsonBytesMax;
      continue;
    }
    for (const Entry& entry : store.All<Entry>(requested->key)) {
      if (bytes > kResultBytesMax || (verb != Verb::kGetTree && entry.key != requested->key)) break;
      bytes += entry.key.size() + entry.value.size() + kResultOverheadBytes;
    }
  }
  return std::min(bytes, kResultBytesMax);
}

Status RunTxn(Call& call) {
  const Options& options = call.options();
  RETURN_IF_ERROR(call.CheckBodySize(std::max(options.txn_bytes_max, options.value_bytes_max), "txn_max_req_len"));
  Input in(call.request.body);
  const std::vector<Value> items = in.root().Items();
  if (items.size() > options.txn_operations_max) {
    return Status::OutOfRange("Transaction contains too many operations (" + std::to_string(items.size()) + " > " +
                              std::to_string(options.txn_operations_max) + ")");
  }
  Operations operations;
  Outcome refused;
  bool has_writes = false;
  for (const Value& item : items) {
    for (const char* kind : {"KV", "Node", "Service", "Check"}) {
      if (!item[kind]) continue;
      const Result<Verb> verb = VerbOf(kind, item[kind]["Verb"].Text());
      has_writes = has_writes || (verb.ok() && !IsReadOnly(*verb));
      Result<Operation> operation = verb.ok() ? OperationOf(call, kind, *verb, item[kind]) : verb.status();
      if (operation.status().code() == StatusCode::kOutOfRange) return operation.status();
      if (!operation.ok())
        refused.failures.push_back({static_cast<std::uint32_t>(operations.size()), operation.status().message()});
      operations.push_back(operation.ok() ? *std::move(operation) : Operation());
      break;
    }
  }
  RETURN_IF_ERROR(FinishRequest(in, "Failed to parse body: "));
  if (!refused.failures.empty()) return RespondToTxn(call, refused, has_writes);
  if (has_writes && !call.ReserveResponse(EstimateBytesRead(call.store(), operations))) return {};
  if (has_writes)
    return call.Propose(std::move(operations),
                        [](Call& resumed, const Outcome& outcome) { return RespondToTxn(resumed, outcome, true); });
  const bool waits = call.request.stale ? call.WaitUntilFresh() : call.WaitForBarrier();
  return waits ? Status() : RespondToTxn(call, Read(call.store(), operations), false);
}

}  // namespace

Routes TxnRoutes() {
  return {{"PUT", "/v1/txn", RunTxn, Route::kBlindWrite | Route::kLargeBody}};
}

}  // namespace quorate::frontend::consul
