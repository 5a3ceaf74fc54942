// These functions extract and match the names in an X.509 certificate, for host verification, user authentication and
// log messages. They may be called from any thread.
#pragma once

#include <string>

typedef struct x509_st X509;

namespace quorate::env {

// Returns the subject's last common name, as Go does, or an empty string if there is none.
std::string CommonName(const X509* certificate);

// These return a quoted name that is safe to log: the common name, or else the organization. QuotedSubject falls back
// to the alternative names.
std::string QuotedSubject(const X509* certificate);
std::string QuotedIssuer(const X509* certificate);

// Matches `host` by Go's rules. An IP address is compared only with IP alternative names, and a host name only with DNS
// alternative names. The common name is ignored. A "*" matches exactly the first label. The scope of an IPv6 address
// ("fe80::1%eth0") is ignored, because it is local to this machine.
bool MatchesHost(const X509* certificate, const std::string& host);
// Like MatchesHost, but uses the common name if the certificate has no DNS or IP alternative name. ZooKeeper's manual
// creates such certificates.
bool MatchesHostOrCommonName(const X509* certificate, const std::string& host);

// Formats the alternative names that MatchesHost uses, such as "DNS:localhost, IP:127.0.0.1". Returns an empty string
// if there are none.
std::string FormatAltNames(const X509* certificate);

}  // namespace quorate::env
