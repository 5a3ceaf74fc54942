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

std::string_view DigestUser(std::string_view digest_id) {
  return digest_id.substr(0, digest_id.find(':'));
}

// Converts "user:password" to the id of the digest scheme.
std::string MakeDigestId(std::string_view secret) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash{};
  SHA1(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), hash.data());
  std::string id = std::string(DigestUser(secret)) + ":";
  AppendBase64({reinterpret_cast<const char*>(hash.data()), hash.size()}, &id);
  return id;
}

bool IsAnyone(const coord::AclId& acl_id) {
  return acl_id.scheme == "world" && acl_id.id == "anyone";
}

// Accepts NAME, NAME@REALM and NAME/HOST@REALM.
bool IsPrincipal(std::string_view id) {
  const std::size_t at = id.find('@');
  return at == std::string_view::npos || (at == id.find_last_of("/@") && std::ranges::count(id, '/') <= 1);
}

bool IsWellFormed(const coord::AclId& acl_id) {
  const std::string_view id = acl_id.id;
  if (acl_id.scheme == "ip") return coord::Subnet::Parse(id).has_value();
  if (acl_id.scheme == "digest") return std::ranges::count(id.substr(0, id.find_last_not_of(':') + 1), ':') == 1;
  if (acl_id.scheme == "sasl") return IsPrincipal(id);
  return acl_id.scheme != "x509" || id.empty() || id.find('=') != std::string_view::npos;
}

}  // namespace

bool Identity::Add(coord::AclId id) {
  if (std::ranges::count(caller_.ids, id) > 0) return true;
  if (caller_.ids.size() >= kIdsMax || id.id.size() > kIdBytesMax) return false;
  if (std::ranges::count(options_.super_users, id) > 0) {
    caller_.super = true;
    if (!HasScheme("super")) caller_.ids.push_back({"super", id.scheme == "x509" ? id.id : ""});
  }
  if (name_.empty() && id.scheme != "ip")
    name_ = id.scheme + ":" + std::string(id.scheme == "digest" ? DigestUser(id.id) : id.id);
  caller_.ids.push_back(std::move(id));
  return true;
}

bool Identity::Authenticate(std::string_view scheme, std::string_view secret) {
  // Without a colon, the whole secret serves as the user name, and must not be shown.
  if (scheme == "digest" && name_.empty() && DigestUser(secret) == secret) name_ = "digest:";
  if (scheme == "digest") return IsSchemeEnabled(scheme) && Add({"digest", MakeDigestId(secret)});
  return (scheme == "ip" || scheme == "x509") && HasScheme(scheme);  // These ids come from the connection itself.
}

bool Identity::HasScheme(std::string_view scheme) const {
  return std::ranges::count(caller_.ids, scheme, &coord::AclId::scheme) > 0;
}

bool Identity::IsSchemeEnabled(std::string_view scheme) const {
  return std::ranges::count(options_.schemes, scheme) > 0;
}

bool Identity::HasRequiredScheme() const {
  const std::vector<std::string>& required = options_.required_schemes;
  return required.empty() ||
         std::ranges::any_of(required, [this](const std::string& scheme) { return HasScheme(scheme); });
}

std::vector<coord::AclId> Identity::ExpandId(const coord::AclId& acl_id) const {
  if (IsAnyone(acl_id) || (IsSchemeEnabled(acl_id.scheme) && IsWellFormed(acl_id))) return {acl_id};
  if (acl_id.scheme != "auth") return {};
  std::vector<coord::AclId> authenticated;
  for (const coord::AclId& id : caller_.ids) {
    if (id.scheme != "ip" && IsSchemeEnabled(id.scheme)) authenticated.push_back(id);
  }
  return authenticated;
}

std::optional<coord::Acl> Identity::ResolveAcl(const coord::Acl& requested, std::int64_t* bytes_left) const {
  if (requested.empty()) return std::nullopt;
  coord::Acl acl;
  if (requested.size() == 1 && requested[0].permissions == coord::AclEntry::kAll && IsAnyone(requested[0].id))
    return acl;
  if (*bytes_left < 0) return std::nullopt;
  std::set<coord::AclEntry> seen;
  for (const coord::AclEntry& entry : requested) {
    if (!seen.insert(entry).second) continue;
    std::vector<coord::AclId> expanded = ExpandId(entry.id);
    if (expanded.empty()) return std::nullopt;
    for (coord::AclId& acl_id : expanded) {
      *bytes_left -= std::ssize(acl_id.scheme) + std::ssize(acl_id.id);
      if (*bytes_left < 0) return std::nullopt;
      acl.push_back({entry.permissions, std::move(acl_id)});
    }
  }
  return acl;
}

void Identity::WriteWhoAmI(JuteWriter* out) const {
  out->Count(caller_.ids.size());
  for (const auto& [scheme, id] : caller_.ids) out->Buffer(scheme).Buffer(scheme == "digest" ? DigestUser(id) : id);
}

}  // namespace quorate::frontend::zookeeper
