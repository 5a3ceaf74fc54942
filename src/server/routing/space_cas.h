// SpaceCas holds the CAs that individual spaces trust, and makes the TLS contexts that apply them.
//
// Whoever owns a space's CA can issue a certificate with any name, including `root`. Such a certificate must therefore
// count in that space only. Three rules ensure this:
//
// 1. A handshake trusts the CA only if its port or its TLS server name selects the space. All other handshakes refuse
//    the certificate, including those of the peer port.
// 2. The port and the server name are fixed for a connection, and SpaceRouter refuses its requests for other spaces.
// 3. The certificate's name becomes USER@SPACE, so the rules of coord/auth/certificate_scope.h apply to it. The node
//    that accepted the connection derives the user, so a replica on another node never sees the certificate.
//
// If a CA certificate is removed or the space is deleted, the connections that the space's CA verified are closed.
// They could otherwise reach a new space of the same name.
//
// Update runs on the main thread. The contexts may be used on any thread.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "coord/space/space_table.h"
#include "env/posix/tls_context.h"

namespace quorate::server {

class SpaceCas {
 public:
  void Update(const coord::SpaceTable& table);

  // These return a context that behaves like `base`, and also trusts the CA of the selected space. They return null if
  // `base` is null. This object must outlive the handshakes of the context.
  std::shared_ptr<env::TlsContext> ForPortOf(std::string space, std::shared_ptr<env::TlsContext> base) const;
  std::shared_ptr<env::TlsContext> ForServerNames(std::vector<std::string> domains,
                                                  std::shared_ptr<env::TlsContext> base) const;

 private:
  struct Entry {
    GroupId group;
    std::shared_ptr<env::ScopedCa> ca;
  };

  std::shared_ptr<const env::ScopedCa> Find(const std::string& space) const;

  mutable std::mutex mutex_;
  std::map<std::string, Entry> by_space_;
};

}  // namespace quorate::server
