// The log's files: the identity, and segments with their writes and records. The first byte says which.
#include "fuzz/target.h"
#include "wal/format.h"
#include "wal/segment_scan.h"

namespace quorate::fuzz {
namespace {

enum Kind : char { kIdentity, kHeader, kSegment, kSealedSegment, kKinds };
constexpr wal::WritePlace kFirst{ClusterId(7), ReplicaId(1), 1, wal::kSegmentHeaderBytes};

// A record of entries may be read back alone; of all kinds, what decodes is written as it was.
void ReadRecord(const wal::Record& record) {
  static_cast<void>(wal::DecodeEntries(record));
  const Bytes body = Bytes::Copy(record.body);
  const auto written = [](const auto& append) {
    Writer out;
    append(&out);
    return Bytes(std::move(out).Take()).Slice(wal::kRecordHeaderBytes);
  };
  switch (static_cast<wal::RecordType>(record.type)) {
    case wal::RecordType::kBatch:
      return CheckStable(body, wal::DecodeBatch, [&](const wal::Batch& batch) {
        return written([&](Writer* out) { wal::AppendBatch(batch.group, batch.incarnation, batch.batch, out); });
      });
    case wal::RecordType::kGroupState:
      return CheckStable(body, wal::DecodeGroupState, [&](const wal::GroupState& state) {
        return written([&](Writer* out) { wal::AppendGroupState(state, out); });
      });
    case wal::RecordType::kRelease:
      return CheckStable(body, wal::DecodeRelease, [&](const wal::Release& release) {
        return written([&](Writer* out) { wal::AppendRelease(release, out); });
      });
    case wal::RecordType::kRewritten:
      return CheckStable(body, wal::DecodeRewritten, [&](const wal::Rewritten& rewritten) {
        return written([&](Writer* out) { wal::AppendRewritten(rewritten, out); });
      });
    case wal::RecordType::kBegins:
      return CheckStable(body, wal::DecodeBegins, [&](const wal::Begins& begins) {
        return written([&](Writer* out) { wal::AppendBegins(begins, out); });
      });
    case wal::RecordType::kGone:
      return CheckStable(body, wal::DecodeGone,
                         [&](GroupId group) { return written([&](Writer* out) { wal::AppendGone(group, out); }); });
  }
}

std::string SegmentOf(const std::string& records) {
  std::string segment = wal::EncodeSegmentHeader({kFirst.cluster, kFirst.self, kFirst.segment});
  wal::WriteHeader header;
  header.number = 1;
  header.body_bytes = static_cast<std::uint32_t>(records.size());
  header.oldest_segment = header.newest_segment = 1;
  segment.resize(segment.size() + wal::kWriteHeaderBytes);
  wal::EncodeWriteHeader(header, kFirst, segment.data() + kFirst.offset);
  return segment + records;
}

void ReadSegment(std::string content) {
  const std::size_t size = content.size() + 100;  // segments are preallocated: zeros follow
  wal::SegmentContent segment{1, "fuzz", size, std::move(content)};
  if (!wal::HeaderOf(segment).ok()) return;
  for (wal::WritePlace place = kFirst;;) {
    const wal::ParsedWrite write = wal::ParseWrite(segment, place);
    for (const wal::Record& record : write.records) ReadRecord(record);
    if (write.kind != wal::ParsedWrite::Kind::kGood || write.bytes.empty()) return;
    place.offset += static_cast<std::uint32_t>(write.bytes.size());
  }
}

}  // namespace

std::vector<std::string> Seeds() {
  const consensus::Entry entry{LogIndex(2), {3, ReplicaId(1)}, consensus::EntryKind::kCommand, {}, Bytes("payload")};
  consensus::SnapshotMeta snapshot;
  snapshot.last = LogIndex(1);
  snapshot.members.voters = {ReplicaId(1)};
  consensus::WriteBatch batch;
  batch.seq = PersistSeq(1);
  batch.hard_state = Bytes("state");
  batch.ops = {consensus::InstallSnapshot{snapshot}, consensus::PutEntry{entry}, consensus::TruncateAfter{LogIndex(2)}};
  Writer records;
  wal::AppendBatch(GroupId(1), Incarnation(1), batch, &records);
  wal::AppendGroupState({GroupId(1), Incarnation(1), Bytes("state"), snapshot, LogIndex(2), LogIndex(2)}, &records);
  wal::AppendRelease({GroupId(1), Incarnation(1), snapshot}, &records);
  wal::AppendRewritten({GroupId(1), Incarnation(1), {entry}}, &records);
  const wal::IdentityFile identity{{ClusterId(7), ReplicaId(1), consensus::Protocol::kRaft}, Incarnation(1)};
  return {char{kIdentity} + wal::EncodeIdentityFile(identity),
          char{kHeader} + wal::EncodeSegmentHeader({kFirst.cluster, kFirst.self, kFirst.segment}),
          char{kSegment} + SegmentOf(records.str()), char{kSealedSegment} + records.str()};
}

void Run(std::string_view input) {
  if (input.empty()) return;
  std::string rest(input.substr(1));
  switch (static_cast<unsigned char>(input[0]) % kKinds) {
    case kIdentity:
      static_cast<void>(wal::DecodeIdentityFile(rest));
      return;
    case kHeader:
      static_cast<void>(wal::DecodeSegmentHeader(rest));
      return;
    case kSegment:
      return ReadSegment(std::move(rest));
    default:
      SealRecords("Qr", 0, &rest);
      return ReadSegment(SegmentOf(rest));
  }
}

}  // namespace quorate::fuzz
