// Formats a certificate's subject exactly as Java's X500Principal.getName() does. The result is the client's id in the
// scheme x509. It must match exactly, because ACLs that were created in ZooKeeper contain such ids, and ids are
// compared as text.
#pragma once

#include <string>

typedef struct x509_st X509;

namespace quorate::server::zookeeper {

std::string FormatJavaSubject(const X509* certificate);

}  // namespace quorate::server::zookeeper
