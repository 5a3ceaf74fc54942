#include "backup/etcd/history_digest.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"
#include "store/state_hash.h"

namespace quorate::server::etcd_file {
namespace {

// Returns the place of the first entry of `own` that `other` contradicts.
std::optional<store::RecordKey> FirstContradicted(const HistoryDigest& own, const HistoryDigest& other) {
  auto match = other.entries.begin();
  for (const HistoryDigest::Entry& entry : own.entries) {
    if (entry.at.revision > other.committed) break;
    while (match != other.entries.end() && match->at < entry.at) ++match;
    const bool is_present = match != other.entries.end() && match->at == entry.at;
    const bool must_be_present =
        entry.at.revision > other.compacted || (entry.is_live && other.compacted <= own.committed);
    if (is_present ? match->hash != entry.hash : must_be_present) return entry.at;
  }
  return std::nullopt;
}

}  // namespace

void HistoryDigestBuilder::Add(std::string_view key, std::string_view row) {
  const store::RecordKey at = store::DecodeRecordKey(key);
  const std::optional<store::RecordRow> record = store::DecodeRow(row);
  if (!record || at.revision > digest_.committed) return;
  const auto [newest, is_first] = newest_.try_emplace(std::string(record->key));
  if (!is_first) digest_.entries[newest->second].is_live = false;
  newest->second = digest_.entries.size();
  digest_.entries.push_back({at, store::RecordHash(store::Table::kKv, key, row), !record->tombstone});
}

std::optional<store::RecordKey> FirstDifference(const HistoryDigest& a, const HistoryDigest& b) {
  const std::optional<store::RecordKey> in_a = FirstContradicted(a, b);
  const std::optional<store::RecordKey> in_b = FirstContradicted(b, a);
  if (in_a && in_b) return std::min(*in_a, *in_b);
  return in_a ? in_a : in_b;
}

std::string EncodeHistoryDigest(const HistoryDigest& digest) {
  Writer w;
  w.PutSigned(digest.committed);
  w.PutSigned(digest.compacted);
  w.PutVarint(digest.disk_bytes_needed);
  w.PutVarint(digest.disk_bytes_free);
  w.PutVarint(digest.entries.size());
  for (const HistoryDigest::Entry& entry : digest.entries) {
    w.PutSigned(entry.at.revision);
    w.PutVarint(entry.at.sub);
    w.Put64(entry.hash);
    w.PutBool(entry.is_live);
  }
  w.Put32(Crc32c(w.str()));  // It travels in pages, and its sender may restart between two of them.
  return std::move(w).Take();
}

std::optional<HistoryDigest> DecodeHistoryDigest(std::string_view input) {
  constexpr std::size_t kEntryBytesMin = 11;
  Reader r(input);
  HistoryDigest digest;
  digest.committed = r.GetSigned();
  digest.compacted = r.GetSigned();
  digest.disk_bytes_needed = r.GetVarint();
  digest.disk_bytes_free = r.GetVarint();
  digest.entries.resize(r.GetCount(kEntryBytesMin));
  for (HistoryDigest::Entry& entry : digest.entries) {
    entry.at.revision = r.GetSigned();
    entry.at.sub = static_cast<std::uint32_t>(r.GetVarint());
    entry.hash = r.Get64();
    entry.is_live = r.GetBool();
  }
  const std::uint32_t checksum = r.Get32();
  if (!r.Done() || checksum != Crc32c(input.substr(0, input.size() - sizeof checksum))) return std::nullopt;
  return digest;
}

}  // namespace quorate::server::etcd_file
