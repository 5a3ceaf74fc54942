// Handlers that export and import the whole Consul state: /v1/snapshot, and the route that `quorate import consul`
// uses. Both encode the state as a list of import operations. /v1/snapshot also restores Consul's own snapshots.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "base/reason.h"
#include "coord/rows.h"
#include "frontend/consul/builtin_registrar.h"
#include "frontend/consul/call.h"
#include "frontend/consul/input.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/migration/snapshot_decoder.h"
#include "frontend/consul/routes/archive.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::string_view kStateMagic = "quorate consul state\n";
constexpr std::size_t kExportPieceBytes = 128 << 10, kStagedPartBytes = 1 << 20;
// Consul's leader panics on a state that it cannot decode, but it first refuses a version that it does not know.
constexpr std::uint64_t kArchiveVersion = 1'001;

void PutImport(const PackedRecord& packed, Writer* out) {
  out->Put8(static_cast<std::uint8_t>(Verb::kImport));
  out->Put8(static_cast<std::uint8_t>(packed.kind));
  out->PutBytes(packed.bytes);
}

// StateExport sends the state as it was when the request started. Its bytes are those of EncodeOperations.
class StateExport final : public Call::Transfer {
 public:
  StateExport(Call& call, bool as_archive)
      : pin_(call.store().Pin()), view_(call.api.group().view()), measuring_(as_archive) {
#define QUORATE_COLLECT(Record) Collect<Record>(call.store());
    QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_COLLECT)
#undef QUORATE_COLLECT
    call.AddIndexHeaders(view_.index);
    call.BeginResponse(as_archive ? "application/x-gzip" : "application/octet-stream");
  }

  Status Step(Call& call) override {
    std::string piece = EncodeNextPiece();
    const bool is_last = next_ == records_.size();
    if (!measuring_) return call.SendPiece(archive_ ? archive_->Add(piece) : std::move(piece), is_last);
    state_bytes_ += piece.size();
    if (!is_last) return call.ContinueTransfer();
    measuring_ = false;
    next_ = 0;
    Output meta;
    meta.Object().Number("Version", kArchiveVersion).Text("ID", "quorate-" + std::to_string(view_.index));
    meta.Number("Index", view_.index).Number("Term", view_.term).Number("Size", state_bytes_);
    return call.SendPiece(archive_.emplace(meta.Take(), state_bytes_).Add(kStateMagic), /*is_last=*/false);
  }

 private:
  // A type-erased pointer to a record.
  struct Exportable {
    const void* record;
    PackedRecord (*pack)(const void* record);
  };

  template <class Record>
  void Collect(const Store& store) {
    for (const Record& record : store.All<Record>()) {
      if constexpr (std::is_same_v<Record, Note>) {
        if (record.id.starts_with(kStagedNotePrefix)) continue;
      }
      records_.push_back({&record, [](const void* item) { return Pack(*static_cast<const Record*>(item)); }});
    }
  }

  std::string EncodeNextPiece() {
    Writer out;
    if (next_ == 0) {
      out.Put8(coord::kFieldsRowVersion);
      out.PutVarint(records_.size());
    }
    for (; next_ < records_.size() && out.size() < kExportPieceBytes; ++next_)
      PutImport(records_[next_].pack(records_[next_].record), &out);
    return std::move(out).Take();
  }

  const std::shared_ptr<const void> pin_;
  const GroupClient::View view_;
  std::vector<Exportable> records_;
  std::size_t next_ = 0;
  bool measuring_;  // An archive starts with the size of the state, which takes a pass of its own.
  std::uint64_t state_bytes_ = kStateMagic.size();
  std::optional<ArchiveWriter> archive_;
};

Status UnreadableOperations() {
  return BadRequest("quorate: these are no operations, or those of a newer version");
}

Result<Operations> DecodeImport(std::string bytes) {
  std::optional<Operations> operations = DecodeOperations({std::move(bytes)});
  if (!operations) return UnreadableOperations();
  for (const auto& [verb, record] : *operations) {
    if (verb != Verb::kImport && verb != Verb::kErase && verb != Verb::kRaiseIndex && verb != Verb::kClear &&
        verb != Verb::kRenew)
      return BadRequest("quorate: this is no operation of an import");
  }
  return *std::move(operations);
}

// An import may have replaced or deleted this member's node.
Status RegisterBuiltinsAndRespond(Call& call, const Outcome&) {
  call.api.registrar().WhenRegistered(call.BindCallback([](Call& resumed) { return resumed.Send(200, "", ""); }));
  return {};
}

// Returns the services and checks on the nodes of the members.
migration::Rows EntriesOfMembers(const Store& store) {
  migration::Rows rows;
  for (const Service& member : store.Lookup<Service>(By::kName, kConsulService)) {
    const std::string node = Lower(member.node);
    for (const Service& service : store.Lookup<Service>(By::kNode, node)) migration::AddRow(service, &rows);
    for (const Check& check : store.Lookup<Check>(By::kNode, node)) migration::AddRow(check, &rows);
  }
  return rows;
}

// SnapshotTranslator turns the state in one of Consul's own snapshots into the import operations of Quorate's.
class SnapshotTranslator {
 public:
  SnapshotTranslator(const Options& options, const Store& store) : decoder_(options.datacenter) {
    if (options.is_consul_server()) entries_of_servers_ = EntriesOfMembers(store);
  }

  // Appends the operations for the next piece of the state to `encoded`, and returns their number.
  Result<std::uint64_t> Translate(std::string_view state, bool is_last, const Store& store, std::string* encoded) {
    RETURN_IF_ERROR(decoder_.Add(state, &converted_));
    if (is_last) RETURN_IF_ERROR(decoder_.Finish(&converted_));

    migration::Rows rows = std::exchange(converted_.rows, {});
    migration::ReportEntriesOfServers(entries_of_servers_, rows, &converted_.dropped);
    for (Check& check : migration::RecordsIn<Check>(rows)) {
      const bool on_member = store.Find<Service>(NodeScopedKey(check.node, kConsulService)) != nullptr;
      migration::AdoptCheck(on_member, nullptr, migration::kDefaultGraceNs, &check);
      migration::AddRow(check, &rows);
    }

    Writer out;
    for (const auto& [key, packed] : rows) PutImport(packed, &out);
    encoded->append(out.str());
    return rows.size();
  }

  // These two REQUIRE that the last piece has been translated.
  migration::DatacenterSettings source() const { return decoder_.source(); }
  // `consul snapshot restore` has no flag that accepts a loss, so the error names the command that has one.
  Status RequireNothingDropped() const {
    if (converted_.dropped.empty()) return {};
    std::string text = "quorate: nothing was restored, because the snapshot has data that Quorate cannot keep.\n";
    for (const auto& [field, names] : converted_.dropped) text += migration::DescribeDropped(field, names) + "\n";
    return BadRequest(text +
                      "To go on without that data, run `quorate import consul --from-snapshot FILE --to ADDRESS "
                      "--replace --drop-unsupported`");
  }

 private:
  migration::SnapshotDecoder decoder_;
  migration::ConvertedRecords converted_;  // Only the dropped fields stay between calls.
  migration::Rows entries_of_servers_;     // Empty unless the members run as `consul agent -server`.
};

// SnapshotRestore replicates a snapshot in parts while it arrives, and replaces the state once the whole file is
// verified (coord/consul/transaction_restore.cc) and has passed the checks of an import (migration/import_checks.h).
class SnapshotRestore final : public Call::Transfer {
 public:
  explicit SnapshotRestore(GroupClient& group) : group_(group), id_(NewUuid(group.random)) {}
  ~SnapshotRestore() override {
    if (!is_staging_) return;
    group_.After(0, [&group = group_, id = id_] {
      group.Write(EncodeOperations({Op(Verb::kDiscard, Note{id})}), {}, kRetries, [](const Result<Outcome>&) {});
    });
  }

  Status Step(Call& call) override {
    ASSIGN_OR_RETURN(const bool part_is_full, DecodeRecords());
    const bool is_last_part = archive_.verified() && staged_parts_ != 0 && !part_.empty();
    if (part_is_full || is_last_part) return StagePart(call);
    if (archive_.verified()) return Commit(call);
    if (archive_.needs_input()) return call.ReadPiece([this](std::string piece) { archive_.Feed(std::move(piece)); });
    ASSIGN_OR_RETURN(const std::string state, archive_.Read());
    RETURN_IF_ERROR(TakeState(call, state));
    return call.ContinueTransfer();
  }

  // Applying a large restore can outlast its proposal and the leader. The commit may be proposed again, because it
  // consumes the parts and so succeeds only once. It leaves a note that shows its success. Staging a part twice is
  // harmless.
  bool ShouldRetry(const Status& error) override {
    if (!is_staging_ || retries_left_ == 0) return false;
    --retries_left_;
    return HasTakenEffect() || error.reason() == Reason::kNoLeader || error.reason() == Reason::kLeaderLost;
  }

 private:
  static constexpr int kRetries = 2, kRetriesAfterElections = 60;

  Status TakeState(const Call& call, const std::string& state) {
    const bool is_first_piece = !records_left_ && undecoded_.empty() && !state.empty();
    if (is_first_piece && state.front() != kStateMagic.front()) {
      translator_.emplace(call.options(), group_.store());
      records_left_ = 0;
    }
    if (!translator_) {
      undecoded_ += state;
      return {};
    }

    ASSIGN_OR_RETURN(const std::uint64_t records,
                     translator_->Translate(state, archive_.verified(), group_.store(), &undecoded_));
    records_left_ = records_left_.value_or(0) + records;
    return {};
  }

  // Moves whole records from undecoded_ to part_. Returns true if the next one does not fit.
  Result<bool> DecodeRecords() {
    if (undecoded_.size() > kBodyBytesMax + kStagedPartBytes) return UnreadableOperations();
    Reader in(undecoded_);
    if (!records_left_) {
      if (!kStateMagic.starts_with(in.rest().substr(0, kStateMagic.size()))) return UnreadableOperations();
      in.GetRaw(kStateMagic.size());
      const std::uint8_t version = in.Get8();
      const std::uint64_t count = in.GetVarint();
      if (!in.ok()) return false;
      if (version != coord::kFieldsRowVersion) return UnreadableOperations();
      records_left_ = count;
    }
    for (;; --*records_left_) {
      const std::size_t decoded_bytes = undecoded_.size() - in.rest().size();
      const auto verb = static_cast<Verb>(in.Get8());
      const auto kind = static_cast<RecordKind>(in.Get8());
      const std::string_view bytes = in.GetBytes();
      const bool fits = part_.empty() || part_bytes_ + bytes.size() <= kStagedPartBytes;
      if (!in.ok() || !fits) {
        undecoded_.erase(0, decoded_bytes);
        return in.ok();
      }
      if (verb != Verb::kImport || bytes.empty() || *records_left_ == 0) return UnreadableOperations();
      if (kind == RecordKind::kToken) has_tokens_ = true;
      part_bytes_ += bytes.size();
      part_.push_back({verb, {kind, std::string(bytes)}});
      if (std::optional<Entry> entry = Unpack<Entry>(part_.back().record)) {
        entry->modify_index = 0;
        part_.back().record = Pack(*entry);
      }
    }
  }

  Status StagePart(Call& call) {
    is_staging_ = true;
    const Note part{id_, EncodeOperations(part_).operations, staged_parts_};
    // The quota ignores staged parts, so each part declares by how much the restore so far would grow the state.
    const std::uint64_t bytes = staged_bytes_ + part_bytes_ + part_.size() * Store::kRowOverheadBytes;
    coord::ChangeConsul change = EncodeOperations({Op(Verb::kStage, part)});
    change.adds_bytes = bytes - std::min(bytes, group_.feed.bytes());
    const auto resume = call.BindCallback([this, bytes](Call& resumed) {
      part_.clear();
      part_bytes_ = 0;
      staged_bytes_ = bytes;
      ++staged_parts_;
      return resumed.ContinueTransfer();
    });
    group_.Write(std::move(change), {}, 0, [resume](const Result<Outcome>& staged) { resume(staged.status()); });
    return {};
  }

  // Quorate's own snapshot is whole. As in Consul, it may be restored under another datacenter's name.
  Status CheckSnapshot(const Options& options) const {
    const migration::DatacenterSettings own_source{.name = options.datacenter, .has_acls = has_tokens_};
    const Status fits = migration::CheckDestination(
        translator_ ? translator_->source() : own_source,
        {.name = options.datacenter, .has_acls = options.acl.enabled, .denies_by_default = !options.acl.default_allow});
    if (!fits.ok()) return BadRequest("quorate: nothing was restored, because " + fits.message());
    return translator_ ? translator_->RequireNothingDropped() : Status();
  }

  // Restored keys get a new modify index, and kRaiseIndex raises all other indexes. No index decreases, and all
  // blocking queries wake up.
  Status Commit(Call& call) {
    if (records_left_ != 0 || !undecoded_.empty()) return UnreadableOperations();
    RETURN_IF_ERROR(CheckSnapshot(call.options()));
    if (HasTakenEffect()) return RegisterBuiltinsAndRespond(call, {});
    Operations operations{Op(Verb::kRaiseIndex, TopicMark{"", Input(archive_.meta())["Index"].Unsigned() + 1})};
    if (staged_parts_ == 0) {
      operations.push_back(Op(Verb::kClear, TopicMark()));
    } else {
      operations.push_back(Op(Verb::kRestore, Note{id_, "", staged_parts_}));
      operations.push_back(Op(Verb::kImport, Note{kStagedNotePrefix + id_}));
    }
    operations.insert(operations.end(), part_.begin(), part_.end());
    return call.Write(operations, RegisterBuiltinsAndRespond);
  }

  bool HasTakenEffect() const { return group_.store().Find<Note>(kStagedNotePrefix + id_) != nullptr; }

  GroupClient& group_;
  const std::string id_;
  ArchiveReader archive_;
  std::optional<SnapshotTranslator> translator_;  // Set if the snapshot is Consul's own.
  std::string undecoded_;
  std::optional<std::uint64_t> records_left_;  // Unset until the start of the state has been decoded.
  Operations part_;
  std::uint64_t part_bytes_ = 0, staged_parts_ = 0, staged_bytes_ = 0;
  bool is_staging_ = false, has_tokens_ = false;
  int retries_left_ = kRetriesAfterElections;
};

Status SaveSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return call.StartTransfer(std::make_unique<StateExport>(call, /*as_archive=*/true));
}

Status RestoreSnapshot(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return call.StartTransfer(std::make_unique<SnapshotRestore>(call.api.group()));
}

Status ExportState(Call& call) {
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kAcl));
  return call.StartTransfer(std::make_unique<StateExport>(call, /*as_archive=*/false));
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
