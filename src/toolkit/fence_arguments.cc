#include "toolkit/fence_arguments.h"

#include <unistd.h>

#include <climits>
#include <cstdlib>

#include "base/quantities.h"
#include "client/fence_metadata.h"

namespace quorate::cli {

Status AddFenceMetadata(const FenceArguments& arguments, client::ClientOptions* options) {
  std::string list;
  for (const std::string& fence : arguments.tokens) {
    const std::size_t equals = fence.rfind('=');
    const bool named = equals != std::string::npos;
    const std::int64_t token = ParseInteger<std::int64_t>(fence.substr(named ? equals + 1 : 0)).value_or(0);
    // This also rejects an empty token, as from an unset shell variable, which must not turn into an unfenced write.
    if (token <= 0) {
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
