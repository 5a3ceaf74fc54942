// UnknownFields checks the unknown fields in a JSON request to one of Quorate's own routes.
//
// The gateway ignores unknown fields, as etcd's does. That is dangerous if the field is a misspelling: a transaction
// with "compares" instead of "compare" would commit unconditionally. So each message has a list of likely mistakes
// whose omission gives a wrong result, and a request with such a field is refused. Other unknown fields are still
// ignored, because existing clients may send them, and a response header names them. Not thread-safe.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::etcd {

inline constexpr char kUnknownFieldsHeader[] = "Quorate-Unknown-Fields";

// A field, and the names that a client might write in its place. Names match in any letter case, and with or without
// '_' and '-'. Other spellings of `field` itself therefore match too.
struct LikelyMistake {
  std::string_view message;  // The full name of the protobuf message.
  std::string_view field;
  std::string_view wrong_names;  // Separated by commas.
};
std::span<const LikelyMistake> LikelyMistakes();

class UnknownFields {
 public:
  // Records that `message` had the unknown field `name`. Returns INVALID_ARGUMENT if the name is a likely mistake,
  // unless the value is false, zero or empty, because many clients send such values for every field.
  Status Add(std::string_view message, std::string_view name, bool value_is_empty);

  // Returns the value of kUnknownFieldsHeader: the first few names, percent-encoded. Empty if there were none.
  std::string HeaderValue() const;

 private:
  std::vector<std::string> names_;
};

}  // namespace quorate::frontend::etcd
