// A profile is one file with all that a client needs: the endpoints, the space, its key and certificate, and the CA.
// Lines of the form `NAME = VALUE` come first, and PEM blocks follow. PEM readers skip those lines, so the file itself
// serves as the CA file, the certificate file and the key file. docs/dev/client-libraries.md defines the format.
//
// ReadProfile blocks. Any thread.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/quantities.h"
#include "base/result.h"
#include "env/posix/pem_file.h"

namespace quorate::client {

inline constexpr char kProfileVariable[] = "QUORATE_PROFILE";

struct Profile {
  std::string endpoints;
  std::string space;  // Empty for `default`.
};

inline std::string FormatProfile(const Profile& profile, const std::string& key, const std::string& certificate,
                                 const std::string& ca) {
  return "# A Quorate profile. It holds a private key, so keep it secret.\nendpoints = " + profile.endpoints + "\n" +
         (profile.space.empty() ? "" : "space = " + profile.space + "\n") + key + certificate + ca;
}

inline Result<Profile> ReadProfile(const std::string& path) {
  const Result<std::string> text = env::ReadWholeFile(path);
  if (!text.ok()) return Status::InvalidArgument("the profile " + path + " " + text.status().message());

  Profile profile;
  std::string_view rest = std::string_view(*text).substr(0, text->find("-----BEGIN"));
  while (!rest.empty()) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos) continue;
    const std::string_view name = Trim(line.substr(0, equals));
    if (name == "endpoints") profile.endpoints = Trim(line.substr(equals + 1));
    if (name == "space") profile.space = Trim(line.substr(equals + 1));
  }
  if (!profile.endpoints.empty()) return profile;
  return Status::InvalidArgument(path + " is not a profile in UTF-8, because it has no line `endpoints = ...`");
}

}  // namespace quorate::client
