// ModelKeyspace implements Keyspace for one data model, such as etcd's keys or znodes. Its records are in the Timeline,
// the stream of records that all models of a group share. Not thread-safe: use it on the engine's executor. Only Load
// may run on another thread.
#pragma once

#include "store/compactor.h"
#include "store/hash_walk.h"
#include "store/keyspace.h"
#include "store/timeline_state.h"

namespace quorate::store {

class ModelKeyspace final : public Keyspace {
 public:
  ModelKeyspace(TimelineState& timeline, Model model) : state_(timeline, model), compactor_(state_) {}

  // Loads the compact revision with blocking I/O. The timeline adds the records separately, through state().
  Status Load(const EngineView& view);
  void Start() { compactor_.Wake(); }
  KeyspaceState& state() { return state_; }

  Revision revision() const override { return timeline().revision; }
  Revision compact_revision() const override { return state_.compact_revision; }
  std::optional<KeyValue> Get(std::string_view key, Revision at, ReadSet* reads) const override;
  RangeResult Range(std::string_view key, std::string_view end, const RangeOptions& options,
                    ReadSet* reads) const override;
  std::string ReadAhead(std::string_view key, std::string_view end, const RangeOptions& options,
                        std::uint64_t bytes_max, ReadSet* reads) const override;
  bool Exists(std::string_view key) const override {
    const KeyHistory* history = state_.index.Find(key);
    return history != nullptr && history->alive();
  }
  std::optional<KeyValue> GetMeta(std::string_view key) const override;
  bool ChangedSince(std::string_view key, std::string_view end, Revision since) const override;
  std::uint64_t SizeOf(std::string_view key, std::string_view end, Revision at, std::int64_t limit,
                       SizePrecision precision) const override;
  std::size_t CountIndexEntries(std::string_view key, std::string_view end) const override {
    return state_.range_counter.CountEntries(key, end);
  }
  void VisitSizes(std::string_view first, const SizeVisitor& visit) const override;
  std::vector<KeyVersion> VersionsOf(std::string_view key, std::size_t limit) const override;
  std::string FindChunkEnd(std::string_view key, std::string_view end, std::size_t max_keys, std::uint64_t max_bytes,
                           Revision at) const override;
  std::string FindCountChunkEnd(std::string_view key, std::string_view end, Revision at,
                                std::size_t max_keys) const override {
    return state_.range_counter.FindChunkEnd(key, end, at, max_keys);
  }

  void PrefetchForPuts(std::span<const std::string_view> keys) const override;
  void Put(std::string_view key, Bytes value, std::int64_t lease, std::string_view model_data) override;
  bool Delete(std::string_view key, std::string_view model_data) override;
  std::int64_t DeleteRange(std::string_view key, std::string_view end,
                           const std::function<void(std::string_view key)>& on_deleted) override;
  void Compact(Revision at) override;
  bool PinRevision(const std::shared_ptr<const void>& owner, Revision at) override;
  bool IsRemoving(Revision at) const override { return compactor_.IsRemoving(at); }
  void DropCompactedPins() override { state_.pins.ChargeDelay(compact_revision(), RevisionPins::kDelayMaxNs); }

  std::uint32_t Hash(Revision at) const override;
  void StartHash(Revision at, HashWalk::Done done) override;
  std::uint64_t size_bytes() const override { return state_.size_bytes; }
  std::uint64_t size_in_use_bytes() const override { return state_.size_in_use_bytes; }
  KeyspaceStats stats() const override;

 private:
  TimelineState& timeline() const { return state_.timeline; }
  void CheckReadable(Revision at) const;
  void Append(KeyHistory* history, Bytes encoded);
  void AppendTombstone(KeyHistory* history, std::string_view model_data);

  KeyspaceState state_;
  Compactor compactor_;
  std::uint64_t puts_ = 0;
  std::uint64_t put_bytes_ = 0;
  std::uint64_t deletes_ = 0;
};

}  // namespace quorate::store
