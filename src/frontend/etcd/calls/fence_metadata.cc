#include "frontend/etcd/calls/fence_metadata.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/quantities.h"
#include "base/utf8.h"
#include "coord/lock/errors.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::size_t kFencesMax = 128;

// The text is later returned in protobuf string fields, which must be valid UTF-8.
std::string DecodeToValidUtf8(std::string_view encoded) {
  std::string text;
  AppendValidUtf8(net::PercentDecode(encoded), &text);
  return text;
}

Result<coord::Fence> ParseFence(std::string_view item) {
  coord::Fence fence;
  std::string_view token = net::TrimWhitespace(item);
  if (const std::size_t equals = item.rfind('='); equals != std::string_view::npos) {
    fence.lock = DecodeToValidUtf8(net::TrimWhitespace(item.substr(0, equals)));
    RETURN_IF_ERROR(coord::CheckLockName(fence.lock));
    token = net::TrimWhitespace(item.substr(equals + 1));
  }
  fence.granted = ParseInteger<Revision>(token).value_or(0);
  if (fence.granted > 0) return fence;
  return Status::InvalidArgument("quorate: quorate-fence takes TOKEN or NAME=TOKEN, not " + coord::QuoteKey(item));
}

}  // namespace

Status ParseFences(std::string_view list, std::vector<coord::Fence>* fences) {
  for (std::size_t from = 0; from <= list.size();) {
    if (fences->size() == kFencesMax) return Status::InvalidArgument("quorate: quorate-fence takes up to 128 tokens");
    const std::size_t comma = std::min(list.find(',', from), list.size());
    ASSIGN_OR_RETURN(coord::Fence fence, ParseFence(list.substr(from, comma - from)));
    fences->push_back(std::move(fence));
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
