// RecordBuffer collects the records of one write. It shares large payloads instead of copying them, and computes no
// checksum of a batch. AppendTo does both later, on the log's thread, so that the executor touches no large value.
//
// Not thread-safe. AppendTo may run on another thread once nothing is added any more.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/codec.h"
#include "wal/format.h"

namespace quorate::wal {

class RecordBuffer {
 public:
  RecordBuffer() = default;
  explicit RecordBuffer(std::size_t reserve) : own_(reserve) {}

  void AddBatch(GroupId group, Incarnation incarnation, const consensus::WriteBatch& batch) {
    const std::size_t offset = size();
    batch_offsets_.push_back(offset);
    const std::size_t end = offset + AppendUnfinishedBatch(group, incarnation, batch, &own_, &left_out_);
    left_out_bytes_ = end - own_.size();
  }
  Writer* writer() { return &own_; }  // For any other record, which is appended complete.

  std::size_t size() const { return own_.size() + left_out_bytes_; }
  std::size_t copied_bytes() const { return own_.size(); }

  // Appends the finished records to `out`.
  void AppendTo(std::string* out) const {
    const std::size_t start = out->size();
    out->reserve(start + size());
    std::size_t from = 0;
    for (const LeftOutPayload& payload : left_out_) {
      out->append(own_.view().substr(from, payload.offset - from)).append(payload.bytes.view());
      from = payload.offset;
    }
    out->append(own_.view().substr(from));

    for (const std::size_t offset : batch_offsets_) StoreChecksum(out->data() + start + offset);
  }

 private:
  Writer own_;
  std::vector<LeftOutPayload> left_out_;
  std::size_t left_out_bytes_ = 0;
  std::vector<std::size_t> batch_offsets_;  // In the finished records.
};

}  // namespace quorate::wal
