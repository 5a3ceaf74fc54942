#include "cli/common/fence_flags.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <charconv>
#include <climits>
#include <cstdlib>

#include "client/fence_metadata.h"

namespace quorate::cli {

void AddFenceOptions(CLI::App& command, FenceArguments* arguments) {
  CLI::Option* const fence =
      command
          .add_option(
              "--fence", arguments->tokens,
              "TOKEN or LOCK=TOKEN: write only if this fencing token still holds its lock; repeat for each lock")
          ->allow_extra_args(false);
  CLI::Option* const force = command
                                 .add_option("--force-write", arguments->force_reason,
                                             "write guarded keys without a token, and record this reason")
                                 ->excludes(fence);
  command.add_option("--who", arguments->author, "author to record for --force-write (default: USER@HOST)")
      ->needs(force);
}

Status AddFenceMetadata(const FenceArguments& arguments, client::ClientOptions* options) {
  std::string list;
  for (const std::string& fence : arguments.tokens) {
    const std::size_t equals = fence.rfind('=');
    const bool named = equals != std::string::npos;
    const char* const end = fence.data() + fence.size();
    std::int64_t token = 0;
    // This also rejects an empty token, as from an unset shell variable, which must not turn into an unfenced write.
    if (std::from_chars(fence.data() + (named ? equals + 1 : 0), end, token).ptr != end || token <= 0) {
      return Status::InvalidArgument("--fence: \"" + fence + "\" is neither a token like 17 nor LOCK=17");
    }
    client::AppendFence(fence.substr(0, named ? equals : 0), token, &list);
  }
  if (!list.empty()) options->metadata.emplace_back(client::kFenceMetadata, list);
  if (arguments.force_reason.empty()) return Status::Ok();
  const std::string author = arguments.author.empty() ? UserAtHost() : arguments.author;
  options->metadata.emplace_back(client::kForceMetadata, client::EscapeMetadata(arguments.force_reason));
  options->metadata.emplace_back(client::kForceByMetadata, client::EscapeMetadata(author));
  return Status::Ok();
}

std::string UserAtHost() {
  char host[HOST_NAME_MAX + 1] = {};
  ::gethostname(host, HOST_NAME_MAX);
  const char* const user = std::getenv("USER");
  return (user != nullptr ? user : "uid" + std::to_string(::getuid())) + "@" + host;
}

}  // namespace quorate::cli
