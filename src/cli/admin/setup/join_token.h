// JoinToken is what `quorate init` prints and `quorate join` takes. It names the cluster's CA, so that the new node
// sends the secret only to that cluster. These are pure functions.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli::setup {

struct JoinToken {
  std::string endpoints;       // HOST:PORT of some client ports, separated by commas.
  std::string ca_fingerprint;  // env::KeyFingerprint of the CA's certificate.
  std::string secret;
  friend bool operator==(const JoinToken&, const JoinToken&) = default;
};

std::string FormatJoinToken(const JoinToken& token);  // The result needs no quotes in a shell.
Result<JoinToken> ParseJoinToken(std::string_view text);

}  // namespace quorate::cli::setup
