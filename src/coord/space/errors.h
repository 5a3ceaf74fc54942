// Builds the errors about spaces that callers distinguish by their Reason (base/reason.h). The functions may be called
// from any thread.
#pragma once

#include <string>
#include <string_view>

#include "coord/errors.h"

namespace quorate::coord::errors {

inline Status NoSuchSpace(std::string_view name) {
  constexpr std::size_t kNameBytesMax = 64;
  std::string printable(name.substr(0, kNameBytesMax));
  for (char& c : printable) c = c < ' ' || c > '~' ? '?' : c;
  return Make(Reason::kSpaceUnknown, StatusCode::kNotFound, "quorate: there is no space \"" + printable + "\"");
}
inline Status DefaultSpaceIsFixed() {
  return Status::InvalidArgument(
      "quorate: the space default is the cluster's own: its flags and members say what it is");
}
inline Status SpaceDeleted() {
  return Make(Reason::kSpaceDeleted, StatusCode::kFailedPrecondition, "quorate: the space was deleted");
}
inline Status TooManyMoves() {
  return Make(Reason::kTooManyMoves, StatusCode::kResourceExhausted,
              "quorate: other copies are moving: try again when they have arrived");
}
inline Status VersionConflict() {
  return Make(Reason::kFleetChanged, StatusCode::kAborted, "quorate: it was changed by another meanwhile: try again");
}

}  // namespace quorate::coord::errors
