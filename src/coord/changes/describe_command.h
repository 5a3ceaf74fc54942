// Derives the changes of a successful command from its body and its response. Where those do not tell, as for the end
// of a session, the command's Execute function adds the changes instead.
#pragma once

#include "coord/changes/change_list.h"

namespace quorate::coord {

// Longer keys are shortened, so that a few requests cannot fill the journal.
inline constexpr std::size_t kChangeTextBytesMax = 1024;

void DescribeCommand(const Command& command, const CommandOutcome& outcome, ChangeList* changes);

}  // namespace quorate::coord
