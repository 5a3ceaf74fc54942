// Handlers that export and import the whole Consul state: /v1/snapshot, and the route that `quorate import consul`
// uses. Both encode the state as a list of import operations.
#include "frontend/consul/call.h"
#include "frontend/consul/input.h"
#include "frontend/consul/routes/archive.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::string_view kStateMagic = "quorate consul state\n";
// A restore must fit in one request and one command.
constexpr std::uint64_t kStateBytesMax = kBodyBytesMax - (64 << 10);

// A type-erased pointer to a record.
struct Exportable {
  const void* record;
  PackedRecord (*pack)(const void* record);
};

template <class Record>
void Collect(const Store& store, std::vector<Exportable>* records) {
  for (const Record& record : store.All<Record>())
    records->push_back({&record, [](const void* item) { return Pack(*static_cast<const Record*>(item)); }});
}

// Exports the state, transforms the bytes with `encode`, and sends the result. The export stops shortly after it
// exceeds `max_bytes`. `encode` must follow the rules for a Renderer.
Status SendExport(Call& call, std::uint64_t max_bytes, const char* type, std::function<Status(std::string*)> encode) {
  constexpr std::uint64_t kWorkPerByte = 16;  // Includes the work of `encode`.
  std::vector<Exportable> records;
#define QUORATE_COLLECT(Record) Collect<Record>(call.store(), &records);
  QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_COLLECT)
#undef QUORATE_COLLECT
  const auto body = std::make_shared<std::string>();
  auto render = [records = std::move(records), max_bytes, encode = std::move(encode), body](Output& out) {
    Operations operations;
    std::uint64_t bytes = 0;
    for (auto item = records.begin(); item != records.end() && bytes <= max_bytes; ++item) {
      operations.push_back({Verb::kImport, item->pack(item->record)});
      bytes += operations.back().record.bytes.size();
      if (!out.ChargeWork(kWorkPerByte * operations.back().record.bytes.size())) return Status();
    }
    *body = EncodeOperations(operations).operations;
    return encode(body.get());
  };
  auto respond = [type, body, index = call.api.group().view().index](Call& resumed, Output&) {
    resumed.AddIndexHeaders(index);
    return resumed.Send(200, type, std::move(*body));
  };
  return call.Render(std::move(render), RenderQueue::kPlain, std::move(respond));
}

Result<Operations> DecodeImport(std::string bytes) {
  std::optional<Operations> operations = DecodeOperations({std::move(bytes)});
  if (!operations) return BadRequest("quorate: these are no operations, or those of a newer version");
  for (const auto& [verb, record] : *operations) {
    if (verb != Verb::kImport && verb != Verb::kErase && verb != Verb::kRaiseIndex && verb != Verb::kClear &&
        verb != Verb::kRenew)
      return BadRequest("quorate: this is no operation of an import");
  }
  return *std::move(operations);
}

// An import may have replaced or deleted this member's node.
Status RegisterBuiltinsAndRespond(Call& call, const Outcome&) {
  call.api.registrar().WhenRegistered(call.BindCallback([](Call& resumed) { return resumed.Send(200); }));
  return {};
}

Status SaveSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return SendExport(call, kStateBytesMax, "application/x-gzip", [view = call.api.group().view()](std::string* state) {
    state->insert(0, kStateMagic);
    if (state->size() > kStateBytesMax)
      return Error("quorate: over 16 MiB cannot be restored through this port: use `quorate snapshot save`");
    Output meta;
    meta.Object().Number("Version", 1).Text("ID", "quorate-" + std::to_string(view.index));
    meta.Number("Index", view.index).Number("Term", view.term).Number("Size", state->size());
    *state = WriteArchive({meta.Take(), std::move(*state)});
    return Status();
  });
}

// Restored keys get a new modify index, and kRaiseIndex raises all other indexes. No index decreases, and all blocking
// queries wake up.
Status RestoreSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  const std::optional<Archive> archive = ReadArchive(call.request.body);
  if (!archive) return Error("failed to decompress snapshot: it is damaged, or has more than 16 MiB");
  if (!archive->state.starts_with(kStateMagic))
    return Error("quorate: this snapshot is Consul's own: restore it there, and use `quorate import consul`");
  ASSIGN_OR_RETURN(Operations records, DecodeImport(archive->state.substr(kStateMagic.size())));
  Operations operations{Op(Verb::kRaiseIndex, TopicMark{"", Input(archive->meta)["Index"].Unsigned() + 1}),
                        Op(Verb::kClear, TopicMark())};
  for (Operation& item : records) {
    if (std::optional<Entry> entry = Unpack<Entry>(item.record)) {
      entry->modify_index = 0;
      item.record = Pack(*entry);
    }
    operations.push_back(std::move(item));
  }
  return call.Write(operations, RegisterBuiltinsAndRespond);
}

Status ExportState(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return SendExport(call, UINT64_MAX, "application/octet-stream", [](std::string*) { return Status(); });
}

Status ImportState(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  const Result<Operations> operations = DecodeImport(std::move(call.request.body));
  return operations.ok() ? call.Write(*operations, RegisterBuiltinsAndRespond) : operations.status();
}

}  // namespace

Routes SnapshotRoutes() {
  return {
      {"GET", "/v1/snapshot", SaveSnapshot},
      {"PUT", "/v1/snapshot", RestoreSnapshot, Route::kLargeBody},
      {"GET", "/v1/quorate/import", ExportState},
      {"PUT", "/v1/quorate/import", ImportState, Route::kLargeBody},
  };
}

}  // namespace quorate::frontend::consul
