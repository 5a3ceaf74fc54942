// Formats --help for a terminal of 80 columns, with commands and flags in groups. --help-all also explains the uncommon
// flags and shows units and environment variables.
#pragma once

#include <memory>

namespace CLI {
class App;
class FormatterBase;
}  // namespace CLI

namespace quorate::cli {

// Install the formatter on the root app before adding commands, because a command inherits it when it is created.
std::shared_ptr<CLI::FormatterBase> MakeHelpFormatter();

// Adds the top page's footer and --help-all. Call it after adding the commands, which would inherit both.
void DescribeTopPage(CLI::App& root);

}  // namespace quorate::cli
