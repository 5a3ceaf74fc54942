// Formats --help for a terminal of 80 columns, with commands and flags in groups. --help-all also explains the uncommon
// flags and shows units and environment variables.
#pragma once

#include <memory>

namespace CLI {
class FormatterBase;
}

namespace quorate::cli {

// Install the formatter on the root app before adding commands, because a command inherits it when it is created.
std::shared_ptr<CLI::FormatterBase> MakeHelpFormatter();

}  // namespace quorate::cli
