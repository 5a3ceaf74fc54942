#include "frontend/zookeeper/identity.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/base64.h"
#include "coord/znode/acls.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::size_t kIdsMax = 128;
constexpr std::size_t kIdBytesMax = 2048;

std::string_view UserOf(std::string_view digest_id) {
  return digest_id.substr(0, digest_id.find(':'));
}

// Of "user:password".
std::string DigestIdOf(std::string_view secret) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash{};
  SHA1(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), hash.data());
  std::string id = std::string(UserOf(secret)) + ":";
  AppendBase64({reinterpret_cast<const char*>(hash.data()), hash.size()}, &id);
  return id;
}

bool IsAnyone(const coord::AclId& who) {
  return who.scheme == "world" && who.id == "anyone";
}

// NAME, NAME@REALM or NAME/HOST@REALM.
bool IsPrincipal(std::string_view id) {
  const std::size_t at = id.find('@');
  return at == std::string_view::npos || (at == id.find_last_of("/@") && std::ranges::count(id, '/') <= 1);
}

bool IsWellFormed(const coord::AclId& who) {
  const std::string_view id = who.id;
  if (who.scheme == "ip") return coord::Subnet::Parse(id).has_value();
  if (who.scheme == "digest") return std::ranges::count(id.substr(0, id.find_last_not_of(':') + 1), ':') == 1;
  if (who.scheme == "sasl") return IsPrincipal(id);
  return who.scheme != "x509" || id.empty() || id.find('=') != std::string_view::npos;
}

}  // namespace

bool Identity::Add(coord::AclId id) {
  if (std::ranges::count(caller_.ids, id) > 0) return true;
  if (caller_.ids.size() >= kIdsMax || id.id.size() > kIdBytesMax) return false;
  if (std::ranges::count(options_.super_users, id) > 0) {
    caller_.super = true;
    if (!Has("super")) caller_.ids.push_back({"super", id.scheme == "x509" ? id.id : ""});
  }
  caller_.ids.push_back(std::move(id));
  return true;
}

bool Identity::Authenticate(std::string_view scheme, std::string_view secret) {
  if (scheme == "digest") return Knows(scheme) && Add({"digest", DigestIdOf(secret)});
  return (scheme == "ip" || scheme == "x509") && Has(scheme);  // by the connection itself
}

bool Identity::Has(std::string_view scheme) const {
  return std::ranges::count(caller_.ids, scheme, &coord::AclId::scheme) > 0;
}

bool Identity::Knows(std::string_view scheme) const {
  return std::ranges::count(options_.schemes, scheme) > 0;
}

bool Identity::Suffices() const {
  const std::vector<std::string>& required = options_.required_schemes;
  return required.empty() || std::ranges::any_of(required, [this](const std::string& scheme) { return Has(scheme); });
}

std::vector<coord::AclId> Identity::MeantBy(const coord::AclId& named) const {
  if (IsAnyone(named) || (Knows(named.scheme) && IsWellFormed(named))) return {named};
  if (named.scheme != "auth") return {};
  std::vector<coord::AclId> proven;
  for (const coord::AclId& id : caller_.ids) {
    if (id.scheme != "ip" && Knows(id.scheme)) proven.push_back(id);
  }
  return proven;
}

std::optional<coord::Acl> Identity::Resolve(const coord::Acl& requested, std::int64_t* bytes_left) const {
  if (requested.empty()) return std::nullopt;
  coord::Acl acl;
  if (requested.size() == 1 && requested[0].permissions == coord::AclEntry::kAll && IsAnyone(requested[0].who)) return acl;
  if (*bytes_left < 0) return std::nullopt;
  std::set<coord::AclEntry> seen;
  for (const coord::AclEntry& entry : requested) {
    if (!seen.insert(entry).second) continue;
    std::vector<coord::AclId> meant = MeantBy(entry.who);
    if (meant.empty()) return std::nullopt;
    for (coord::AclId& who : meant) {
      *bytes_left -= std::ssize(who.scheme) + std::ssize(who.id);
      if (*bytes_left < 0) return std::nullopt;
      acl.push_back({entry.permissions, std::move(who)});
    }
  }
  return acl;
}

void Identity::Describe(JuteWriter* out) const {
  out->Count(caller_.ids.size());
  for (const auto& [scheme, id] : caller_.ids) out->Buffer(scheme).Buffer(scheme == "digest" ? UserOf(id) : id);
}

}  // namespace quorate::frontend::zookeeper
