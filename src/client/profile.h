// A profile is one file with all that a client needs: the endpoints, the space, its key and certificate, and the CA.
// Lines of the form `NAME = VALUE` come first, and PEM blocks follow. PEM readers skip those lines, so the file itself
// serves as the CA file, the certificate file and the key file. docs/dev/client-libraries.md defines the format.
//
// ReadProfile blocks. Any thread.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/quantities.h"
#include "base/result.h"
#include "env/posix/pem_file.h"

namespace quorate::client {

inline constexpr char kProfileVariable[] = "QUORATE_PROFILE";

struct Profile {
  std::string endpoints;
  std::string space;                  // Empty for `default`.
  std::string consul_endpoints = {};  // Empty if the space has no Consul port.
  std::string consul_token = {};      // Empty unless the profile may register services.
};

inline constexpr std::pair<std::string_view, std::string Profile::*> kProfileLines[] = {
    {"endpoints", &Profile::endpoints},
    {"space", &Profile::space},
    {"consul-endpoints", &Profile::consul_endpoints},
    {"consul-token", &Profile::consul_token}};

inline std::string FormatProfile(const Profile& profile, const std::string& key, const std::string& certificate,
                                 const std::string& ca) {
  std::string heading = "# A Quorate profile. It holds a private key, so keep it secret.\n";
  for (const auto& [name, field] : kProfileLines) {
    if (!(profile.*field).empty()) heading.append(name).append(" = ").append(profile.*field).append("\n");
  }
  return heading + key + certificate + ca;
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
    for (const auto& [name, field] : kProfileLines) {
      if (name == Trim(line.substr(0, equals))) profile.*field = Trim(line.substr(equals + 1));
    }
  }
  if (!profile.endpoints.empty()) return profile;
  return Status::InvalidArgument(path + " is not a profile in UTF-8, because it has no line `endpoints = ...`");
}

}  // namespace quorate::client
