// Recognizes the values in which Kubernetes stores its objects, as far as an undo needs it.
#pragma once

#include <string_view>

namespace quorate::cli::undo {

// Returns true if `value` is an object with a deletionTimestamp. The controllers would delete it again at once. An
// object that is encrypted at rest is not recognized.
bool IsTerminatingKubernetesObject(std::string_view value);

}  // namespace quorate::cli::undo
