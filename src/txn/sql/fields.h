// Parses the values of the ledger's keys, which are lists of fields such as "begun=1766327211123 databases=orders,stock
// why=the rest of the line". The functions may be called from any thread.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::txn {

// Returns the value of the field `name`, or "" if there is none. The value of "why" extends to the end of `text`.
inline std::string_view ParseField(std::string_view text, std::string_view name) {
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    if (word.starts_with(name) && word.size() > name.size() && word[name.size()] == '=') {
      return (name == "why" ? text : word).substr(name.size() + 1);
    }
    if (word.starts_with("why=")) break;
    text.remove_prefix(word.size() < text.size() ? word.size() + 1 : text.size());
  }
  return {};
}

}  // namespace quorate::txn
