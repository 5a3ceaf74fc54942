#include "cli/admin/setup/join_token.h"

#include <absl/strings/escaping.h>

#include <utility>

#include "base/codec.h"
#include "base/quantities.h"
#include "node/directory/sealed_file.h"

namespace quorate::cli::setup {
namespace {

constexpr std::string_view kTokenPrefix = "qrt1.";

}  // namespace

// The checksum tells a token that was cut off or mistyped from one that has expired.
std::string FormatJoinToken(const JoinToken& token) {
  quorate::Writer out;
  for (const std::string* field : {&token.endpoints, &token.ca_fingerprint, &token.secret}) out.PutBytes(*field);
  return std::string(kTokenPrefix) + absl::WebSafeBase64Escape(server::Seal(std::move(out)));
}

Result<JoinToken> ParseJoinToken(std::string_view text) {
  const Status malformed = Status::InvalidArgument(
      "this is not a whole join token: copy the command again, or run quorate credentials token on a node");
  text = Trim(text);
  std::string sealed;
  if (!text.starts_with(kTokenPrefix) ||
      !absl::WebSafeBase64Unescape(std::string(text.substr(kTokenPrefix.size())), &sealed))
    return malformed;
  const Result<std::string_view> fields = server::Unseal(sealed, "", "");
  if (!fields.ok()) return malformed;

  Reader in(*fields);
  JoinToken token;
  for (std::string* field : {&token.endpoints, &token.ca_fingerprint, &token.secret}) *field = in.GetBytes();
  if (!in.Done() || token.secret.empty() || SplitList(token.endpoints).empty()) return malformed;
  return token;
}

}  // namespace quorate::cli::setup
