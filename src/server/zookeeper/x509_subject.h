// The id of scheme x509: a certificate's subject, letter for letter as Java's X500Principal.getName() gives it. ACLs
// that were made under ZooKeeper hold these, and are compared as text.
//
// Asked by Socket. Thread rule: pure.
#pragma once

#include <string>

typedef struct x509_st X509;

namespace quorate::server::zookeeper {

std::string FormatJavaSubject(const X509* certificate);

}  // namespace quorate::server::zookeeper
