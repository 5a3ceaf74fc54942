// The state as a whole: /v1/snapshot, and the route of `quorate import consul`. Both carry operations that import.
#include "frontend/consul/call.h"
#include "frontend/consul/input.h"
#include "frontend/consul/routes/archive.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::string_view kStateMagic = "quorate consul state\n";
constexpr std::uint64_t kStateBytesMax = kBodyBytesMax - (64 << 10);  // a restore is one request, and one command

// A record of any kind.
struct Exportable {
  const void* record;
  Packed (*pack)(const void* record);
};

template <class Record>
void Collect(const Store& store, std::vector<Exportable>* all) {
  for (const Record& record : store.All<Record>())
    all->push_back({&record, [](const void* one) { return Pack(*static_cast<const Record*>(one)); }});
}

// Answers with what `encode` makes of the state. The export stops a little beyond `most` bytes. `encode` is subject to
// the rules of a Renderer.
Status SendExport(Call& call, std::uint64_t most, const char* type, std::function<Status(std::string*)> encode) {
  constexpr std::uint64_t kWorkPerByte = 16;  // with compression
  std::vector<Exportable> records;
#define QUORATE_COLLECT(Record) Collect<Record>(call.store(), &records);
  QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_COLLECT)
#undef QUORATE_COLLECT
  const auto body = std::make_shared<std::string>();
  auto render = [records = std::move(records), most, encode = std::move(encode), body](Output& out) {
    Operations all;
    std::uint64_t bytes = 0;
    for (auto one = records.begin(); one != records.end() && bytes <= most; ++one) {
      all.push_back({Verb::kImport, one->pack(one->record)});
      bytes += all.back().record.bytes.size();
      if (!out.Spend(kWorkPerByte * all.back().record.bytes.size())) return Status();
    }
    *body = CommandOf(all).operations;
    return encode(body.get());
  };
  auto respond = [type, body, index = call.api.group().view().index](Call& same, Output&) {
    same.IndexHeaders(index);
    return same.Send(200, type, std::move(*body));
  };
  return call.Render(std::move(render), RenderQueue::kPlain, std::move(respond));
}

Result<Operations> ImportsIn(std::string bytes) {
  std::optional<Operations> all = OperationsOf({std::move(bytes)});
  if (!all) return BadRequest("quorate: these are no operations, or those of a newer version");
  for (const auto& [verb, record] : *all) {
    if (verb != Verb::kImport && verb != Verb::kForget && verb != Verb::kLift && verb != Verb::kClear &&
        verb != Verb::kRenew)
      return BadRequest("quorate: this is no operation of an import");
  }
  return *std::move(all);
}

// It may have replaced this member's node.
Status RegisterBuiltinsAndRespond(Call& call, const Outcome&) {
  call.api.roster().WhenEnrolled(call.Later([](Call& same) { return same.Send(200); }));
  return {};
}

Status SaveSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Need(Level::kWrite, Resource::kAcl));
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

// Keys get a new index, as everything else does by the lift: none falls, and who waits is told.
Status RestoreSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Need(Level::kWrite, Resource::kAcl));
  const std::optional<Archive> archive = ReadArchive(call.request.body);
  if (!archive) return Error("failed to decompress snapshot: it is damaged, or has more than 16 MiB");
  if (!archive->state.starts_with(kStateMagic))
    return Error("quorate: this snapshot is Consul's own: restore it there, and use `quorate import consul`");
  Result<Operations> records = ImportsIn(archive->state.substr(kStateMagic.size()));
  if (!records.ok()) return records.status();
  Operations all{Op(Verb::kLift, Mark{"", Input(archive->meta)["Index"].Unsigned() + 1}), Op(Verb::kClear, Mark())};
  for (Operation& one : *records) {
    if (std::optional<Entry> entry = Unpack<Entry>(one.record)) {
      entry->modify_index = 0;
      one.record = Pack(*entry);
    }
    all.push_back(std::move(one));
  }
  return call.Write(all, RegisterBuiltinsAndRespond);
}

Status GetImported(Call& call) {
  RETURN_IF_ERROR(call.Need(Level::kWrite, Resource::kAcl));
  return SendExport(call, UINT64_MAX, "application/octet-stream", [](std::string*) { return Status(); });
}

Status PutImported(Call& call) {
  RETURN_IF_ERROR(call.Need(Level::kWrite, Resource::kAcl));
  const Result<Operations> all = ImportsIn(std::move(call.request.body));
  return all.ok() ? call.Write(*all, RegisterBuiltinsAndRespond) : all.status();
}

}  // namespace

Routes SnapshotRoutes() {
  return {
      {"GET", "/v1/snapshot", SaveSnapshot},
      {"PUT", "/v1/snapshot", RestoreSnapshot, Route::kLarge},
      {"GET", "/v1/quorate/import", GetImported},
      {"PUT", "/v1/quorate/import", PutImported, Route::kLarge},
  };
}

}  // namespace quorate::frontend::consul
