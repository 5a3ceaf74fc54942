// /v1/txn.
#include <algorithm>
#include <map>

#include "coord/consul/check_tags.h"
#include "coord/consul/reads.h"
#include "frontend/consul/call.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/show.h"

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
  for (const auto& [known, verb] : kVerbs) {
    if (known == name && (kind == "KV" || verb <= Verb::kDeleteCas || verb == Verb::kGet)) return verb;
  }
  return Error("unknown " + kind + " verb " + Quote(name));
}

// What may not be got is left out of the results.
bool MayDo(const Rights& rights, Verb verb, const std::string& key) {
  if (verb == Verb::kDeleteTree) return rights.WritesTree(key);
  if (verb == Verb::kCheckIndex || verb == Verb::kCheckSession) return rights.Reads(Resource::kKey, key);
  return (Reads(verb) && verb != Verb::kCheckNotExists) || rights.Writes(Resource::kKey, key);
}

Result<Operation> KeyOperation(const Call& call, Verb verb, Value json) {
  Entry entry = ParseEntry(json);
  entry.modify_index = json["Index"].Unsigned();
  if (const std::uint64_t most = call.options().value_bytes_max; entry.value.size() > most) {
    return Status::OutOfRange("Value for key " + Quote(entry.key) + " is too large (" +
                              std::to_string(entry.value.size()) + " > " + std::to_string(most) + " bytes)");
  }
  if (entry.key.empty() && verb != Verb::kDeleteTree) return Error("Must provide key");
  if (!MayDo(call.rights(), verb, entry.key)) return Denied();
  // A tree of which nothing may be shown is not read. The one result of the replacement is left out as well.
  if (verb == Verb::kGetTree && !call.rights().ReadsAny(Resource::kKey, entry.key)) verb = Verb::kGetOrEmpty;
  return Op(verb, entry);
}

template <class Record>
Result<Operation> CatalogOperation(const Call& call, Verb verb, const Record& record, const Status& complete) {
  if (verb == Verb::kGet) return Op(verb, record);
  RETURN_IF_ERROR(complete);
  if (!call.rights().Changes(call.store(), record)) return Denied();
  return Op(verb, record);
}

Result<Operation> OperationOf(const Call& call, std::string_view kind, Verb verb, Value json) {
  if (kind == "KV") return KeyOperation(call, verb, json);
  if (kind == "Node") {
    Node node = ParseNode(json["Node"]);
    return CatalogOperation(call, verb, node, CompleteNode(call.options(), &node));
  }
  if (kind == "Service") {
    Service service = ParseService(json["Service"]);
    RefuseMesh(json["Service"]);
    service.node = ParseName(json["Node"]);
    return CatalogOperation(call, verb, service, CompleteService(&service));
  }
  Check check = ParseCheck(json["Check"]);
  if (check.id.empty()) check.id = check.name;
  return CatalogOperation(call, verb, check, {});
}

// Copies of the services whose tags the checks among the results show, by key. Only the tags are filled in.
using LinkedServices = std::map<std::string, Service>;

LinkedServices LinkedServicesOf(const Store& store, const Outcome& outcome) {
  LinkedServices services;
  for (const Packed& result : outcome.results) {
    const std::optional<Check> check = Unpack<Check>(result);
    if (const Service* service = check ? LinkedService(store, *check) : nullptr)
      services[KeyOf(*service)].tags = service->tags;
  }
  return services;
}

void WriteResult(Output& out, const Rights& rights, const Packed& result, const LinkedServices& services) {
  if (const auto entry = Unpack<Entry>(result); entry && rights.Reads(Resource::kKey, entry->key)) {
    WriteJson(out.Object().Key("KV"), *entry);
  } else if (const auto node = Unpack<Node>(result); node && rights.Reads(Resource::kNode, node->name)) {
    WriteJson(out.Object().Key("Node"), *node);
  } else if (const auto service = Unpack<Service>(result); service && rights.Reads(Resource::kService, service->name)) {
    WriteJson(out.Object().Key("Service"), *service, NoTags::kNull);
  } else if (const auto check = Unpack<Check>(result); check && rights.SeesAlone(*check)) {
    const auto linked = services.find(OnNode(check->node, check->service_id));
    WriteJson(out.Object().Key("Check"), *check, linked == services.end() ? nullptr : &linked->second, NoTags::kNull);
  } else {
    return;
  }
  out.End();
}

Status RespondToTxn(Call& call, Outcome outcome, bool writes) {
  const int status = outcome.failures.empty() ? 200 : 409;
  if (!writes) call.LeaderHeaders();
  LinkedServices services = LinkedServicesOf(call.store(), outcome);
  auto render = [outcome = std::move(outcome), services = std::move(services), rights = call.shared_rights(), writes,
                 known_leader = call.api.leaderless_ns() == 0](Output& out) {
    if (outcome.failures.empty()) {
      out.Object().Array("Results");
      for (const Packed& result : outcome.results) {
        if (out.Spend(result.bytes.size())) WriteResult(out, *rights, result, services);
      }
      out.End().Raw("Errors", "null");
    } else {
      out.Object().Raw("Results", "null").Array("Errors");
      for (const Failure& failure : outcome.failures)
        out.Object().Number("OpIndex", failure.operation).Text("What", failure.text).End();
      out.End();
    }
    if (!writes) WriteQueryMeta(out, known_leader, "");
    return Status();
  };
  return call.RenderJson(std::move(render), RenderQueue::kPlain,
                         [status](Call& same, Output& out) { return same.Send(status, kJsonType, out.Take()); });
}

// Estimates how much the reads among `operations` return. A catalog record counts as the largest request.
std::uint64_t BytesRead(const Store& store, const Operations& operations) {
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
  RETURN_IF_ERROR(call.LimitBody(std::max(options.txn_bytes_max, options.value_bytes_max), "txn_max_req_len"));
  Input in(call.request.body);
  const std::vector<Value> items = in.root().Items();
  if (items.size() > options.txn_operations_max) {
    return Status::OutOfRange("Transaction contains too many operations (" + std::to_string(items.size()) + " > " +
                              std::to_string(options.txn_operations_max) + ")");
  }
  Operations operations;
  Outcome refused;
  bool writes = false;
  for (const Value& item : items) {
    for (const char* kind : {"KV", "Node", "Service", "Check"}) {
      if (!item[kind]) continue;
      const Result<Verb> verb = VerbOf(kind, item[kind]["Verb"].Text());
      writes = writes || (verb.ok() && !Reads(*verb));
      Result<Operation> one = verb.ok() ? OperationOf(call, kind, *verb, item[kind]) : verb.status();
      if (one.status().code() == StatusCode::kOutOfRange) return one.status();
      if (!one.ok())
        refused.failures.push_back({static_cast<std::uint32_t>(operations.size()), one.status().message()});
      operations.push_back(one.ok() ? *std::move(one) : Operation());
      break;
    }
  }
  RETURN_IF_ERROR(in.status("Failed to parse body: "));
  if (!refused.failures.empty()) return RespondToTxn(call, refused, writes);
  if (writes && !call.ReserveResponse(BytesRead(call.store(), operations))) return {};
  if (writes)
    return call.Propose(operations, [](Call& same, const Outcome& outcome) { return RespondToTxn(same, outcome, true); });
  return !call.request.stale && call.Confirms() ? Status() : RespondToTxn(call, Read(call.store(), operations), false);
}

}  // namespace

Routes TxnRoutes() {
  return {{"PUT", "/v1/txn", RunTxn, Route::kBlind | Route::kLarge}};
}

}  // namespace quorate::frontend::consul
