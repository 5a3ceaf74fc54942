// These classes write and read the file format of /v1/snapshot in pieces: a gzipped tar file with meta.json, state.bin
// and SHA256SUMS, which `consul snapshot` verifies. They are not thread-safe.
#pragma once

#include <zlib.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/sha256.h"

namespace quorate::frontend::consul {

// Writes the gzip format without compression, because it runs on the main thread.
class ArchiveWriter {
 public:
  ArchiveWriter(std::string_view meta, std::uint64_t state_bytes);
  ~ArchiveWriter() { deflateEnd(&stream_); }

  // Takes the next piece of the state, and returns the next piece of the file. The last byte of the state ends the
  // file.
  std::string Add(std::string_view state);

 private:
  z_stream stream_{};
  std::string tar_;  // Not yet passed to zlib.
  const std::string meta_digest_;
  Sha256 state_hash_;
  std::uint64_t state_bytes_left_;
};

class ArchiveReader {
 public:
  ArchiveReader();
  ~ArchiveReader() { inflateEnd(&stream_); }

  bool needs_input() const { return stream_.avail_in == 0 && !input_ended_; }
  void Feed(std::string piece);  // REQUIRES needs_input(). An empty piece ends the file.
  // Unpacks a bounded amount, and returns the bytes of the state among it. They may be damaged until verified().
  Result<std::string> Read();
  bool verified() const { return verified_; }  // The file has ended, and all its checksums match.
  const std::string& meta() const { return meta_; }

 private:
  Result<std::string> ParseTar(std::string_view tar);

  z_stream stream_{};
  std::string input_, header_, name_, meta_, sums_;
  Sha256 state_hash_;
  std::uint64_t content_left_ = 0, padding_left_ = 0;  // Of the file `name_`.
  bool input_ended_ = false, tar_ended_ = false, verified_ = false;
};

}  // namespace quorate::frontend::consul
