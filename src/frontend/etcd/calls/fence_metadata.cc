#include "frontend/etcd/calls/fence_metadata.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <vector>

#include "base/utf8.h"
#include "coord/lock/errors.h"
#include "net/http/grpc.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kFencesMax = 128;

std::string_view TrimBlanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

// The text is later returned in protobuf string fields, which must be valid UTF-8.
std::string DecodeToValidUtf8(std::string_view encoded) {
  std::string text;
  AppendValidUtf8(net::PercentDecode(encoded), &text);
  return text;
}

Result<coord::Fence> ParseFence(std::string_view item) {
  coord::Fence fence;
  std::string_view token = TrimBlanks(item);
  if (const std::size_t equals = item.rfind('='); equals != std::string_view::npos) {
    fence.lock = DecodeToValidUtf8(TrimBlanks(item.substr(0, equals)));
    RETURN_IF_ERROR(coord::CheckLockName(fence.lock));
    token = TrimBlanks(item.substr(equals + 1));
  }
  const char* end = std::from_chars(token.data(), token.data() + token.size(), fence.granted).ptr;
  if (end == token.data() + token.size() && fence.granted > 0) return fence;
  return Status::InvalidArgument("quorate: quorate-fence takes TOKEN or NAME=TOKEN, not " + coord::QuoteKey(item));
}

}  // namespace

Status ParseFences(std::string_view list, std::vector<coord::Fence>* fences) {
  for (std::size_t from = 0; from <= list.size();) {
    if (fences->size() == kFencesMax) return Status::InvalidArgument("quorate: quorate-fence takes up to 128 tokens");
    const std::size_t comma = std::min(list.find(',', from), list.size());
    Result<coord::Fence> fence = ParseFence(list.substr(from, comma - from));
    if (!fence.ok()) return fence.status();
    fences->push_back(*std::move(fence));
    from = comma + 1;
  }
  return {};
}

Status ReadFences(const net::ServerCall& call, coord::Envelope* envelope) {
  if (const std::optional<std::string> list = call.metadata(kFenceHeader))
    RETURN_IF_ERROR(ParseFences(*list, &envelope->fences));
  const std::optional<std::string> reason = call.metadata(kForceHeader);
  if (!reason) return {};
  envelope->force = {DecodeToValidUtf8(call.metadata(kForceByHeader).value_or("")), DecodeToValidUtf8(*reason)};
  RETURN_IF_ERROR(coord::CheckSize(kForceByHeader, envelope->force->who, 0, coord::kLockTextBytesMax));
  return coord::CheckSize(kForceHeader, envelope->force->why, 1, coord::kLockTextBytesMax);
}

}  // namespace quorate::frontend::etcd
