// Rules that tie the common name of a client certificate to spaces. One CA signs for all spaces, so a user of a space
// other than `default` is named USER@SPACE. These are pure functions.
#pragma once

#include <string_view>

#include "coord/auth/types.h"

namespace quorate::coord {

// Returns the user that a certificate names in `space`, or an empty string if it names none there.
inline std::string_view UserOfCertificate(std::string_view common_name, std::string_view space) {
  if (space == "default") return common_name;
  const std::size_t at = common_name.rfind('@');
  return at != std::string_view::npos && common_name.substr(at + 1) == space ? common_name.substr(0, at) : "";
}

// Under --require-auth, `root` administers every space, and `root@SPACE` administers that space.
inline bool IsAdministrator(std::string_view common_name, std::string_view space) {
  return common_name == kRootName || UserOfCertificate(common_name, space) == kRootName;
}

// Returns true if the certificate was issued for `space`. The name of a space has no dot, so an email address such as
// alice@example.com belongs to `default`.
inline bool CertificateBelongsTo(std::string_view common_name, std::string_view space) {
  if (space != "default") return common_name == kRootName || !UserOfCertificate(common_name, space).empty();
  const std::size_t at = common_name.rfind('@');
  return !common_name.empty() && (at == std::string_view::npos || common_name.find('.', at) != std::string_view::npos);
}

}  // namespace quorate::coord
