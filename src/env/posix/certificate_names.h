// Whom a certificate names: for the check of a host, for users, and for people who read a log.
//
// Asked by certificate_chain, certificate_rules and TlsSession. Stateless. Thread rule: any thread.
#pragma once

#include <string>

typedef struct x509_st X509;

namespace quorate::env {

// The last common name of the subject, as Go reads it; empty without one.
std::string CommonName(const X509* certificate);

// In quotes: the common name, else the organization, else its hosts; of who signed it likewise. Fit for a log.
std::string QuotedSubject(const X509* certificate);
std::string QuotedIssuer(const X509* certificate);

// Go's rules: an address is looked for among the addresses alone, a name among the DNS names alone; the common name
// counts for nothing. "*" stands for one whole label, the first. Of an IPv6 address the scope is left out
// ("fe80::1%eth0"): it is this machine's own, and no certificate's address has one.
bool MatchesHost(const X509* certificate, const std::string& host);
// The same, but without any alternative name the common name counts: ZooKeeper's manual makes certificates so.
bool MatchesHostOrCommonName(const X509* certificate, const std::string& host);

// "DNS:localhost, IP:127.0.0.1": what NamesHost looks at, as the certificate has it; empty without any.
std::string FormatAltNames(const X509* certificate);

}  // namespace quorate::env
