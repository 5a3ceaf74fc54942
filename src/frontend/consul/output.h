// Output: JSON written from left to right, as Go writes it. There is no tree.
//
// No thread rule. Names are the program's own and are not escaped; an empty one is none, as in an array or behind Key.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

class Output {
 public:
  using Name = std::string_view;

  Output& Object(Name name = {});
  Output& Array(Name name = {});
  Output& End();
  Output& Key(std::string_view text);  // a name that people have chosen

  Output& Raw(Name name, std::string_view json);
  Output& Text(Name name, std::string_view text);
  Output& TextIfAny(Name name, std::string_view text) { return text.empty() ? *this : Text(name, text); }
  Output& Flag(Name name, bool value) { return Raw(name, value ? "true" : "false"); }
  Output& Number(Name name, std::uint64_t value);
  Output& Signed(Name name, std::int64_t value);
  Output& Base64(Name name, std::string_view bytes);  // null if empty
  Output& List(Name name, const Texts& texts, std::string_view if_empty = "[]");
  Output& Map(Name name, const Pairs& pairs, std::string_view if_empty = "null");
  template <class Record>
  Output& Indexes(const Record& record) {
    return Number("CreateIndex", record.create_index).Number("ModifyIndex", record.modify_index);
  }

  bool full() const { return text_.size() > kBytesMax; }  // then it takes no more, and is no answer
  std::string Take();                                     // ends what is open

 private:
  static constexpr std::size_t kBytesMax = 256 << 20;

  std::string text_;
  std::string open_;  // the brackets that are owed
};

std::string Indented(std::string_view json);

}  // namespace quorate::frontend::consul
