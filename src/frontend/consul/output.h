// Output writes JSON as a stream, formatted like the output of Go's encoder. It is not thread-safe.
//
// A `name` argument is a field name that the program chose, and is not escaped. Pass an empty name for an array item or
// for the value after Key.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

class Output {
 public:
  using Name = std::string_view;

  Output() = default;
  // For the event loop: the output is full once its size plus the work reported to ChargeWork exceeds `budget`.
  explicit Output(std::size_t budget) : bytes_max_(budget), budgeted_(true) {}
  // For a background thread: the output is full once ChargeWork finds `*cancelled` set.
  explicit Output(const std::atomic<bool>* cancelled) : cancelled_(cancelled) {}

  Output& Object(Name name = {});
  Output& Array(Name name = {});
  Output& End();
  Output& Key(std::string_view text);  // Writes an escaped field name, for names that come from users.

  Output& Raw(Name name, std::string_view json);
  Output& Text(Name name, std::string_view text);
  Output& TextIfNotEmpty(Name name, std::string_view text) { return text.empty() ? *this : Text(name, text); }
  Output& Bool(Name name, bool value) { return Raw(name, value ? "true" : "false"); }
  Output& Number(Name name, std::uint64_t value);
  Output& Signed(Name name, std::int64_t value);
  Output& Base64(Name name, std::string_view bytes);  // Writes null if `bytes` is empty.
  Output& List(Name name, const Strings& strings, std::string_view if_empty = "[]");
  Output& Tags(Name name, const PackedStrings& tags, std::string_view if_empty = "[]");
  Output& Map(Name name, const Pairs& pairs, std::string_view if_empty = "null");
  template <class Record>
  Output& Indexes(const Record& record) {
    return Number("CreateIndex", record.create_index).Number("ModifyIndex", record.modify_index);
  }

  // Reports work that adds no output, before it is done. One unit costs about as much as writing one byte. If the
  // result is false, the output is full and the work must be skipped.
  bool ChargeWork(std::uint64_t work);
  // Closes all open objects and arrays, and reformats the text with line breaks and indentation.
  void Indent();
  // Closes all open objects and arrays, and replaces the text with its gzip encoding, unless it is too short to gain.
  void Compress();
  bool compressed() const { return compressed_; }

  // Returns true if the size limit was exceeded or the output was cancelled. A full output is incomplete, and must not
  // be sent.
  bool full() const { return stopped_ || text_.size() > bytes_max_; }
  // Closes all open objects and arrays, and returns the text.
  std::string Take();

 private:
  std::string text_;
  std::string pending_brackets_;  // The closing brackets of the open objects and arrays.
  std::size_t bytes_max_ = 256 << 20;
  const std::atomic<bool>* cancelled_ = nullptr;
  bool budgeted_ = false, stopped_ = false, compressed_ = false;
};

}  // namespace quorate::frontend::consul
