// CertificateRules: what an end wants of the other end's certificate: a trusted CA behind it (certificate_chain), the
// host that was dialled, no revocation, a name that is allowed.
//
// Set by TlsContext from its options when it reads its files; OpenSSL asks them in each handshake and they live as long
// as the SSL_CTX, which sessions keep. Thread rule: any thread.
#pragma once

#include <atomic>
#include <string>

#include "base/result.h"
#include "env/posix/tls_session.h"

typedef struct ssl_ctx_st SSL_CTX;

namespace quorate::env {

struct TlsOptions;

// INVALID_ARGUMENT names the file of revoked certificates and what is wrong with it.
Status SetCertificateRules(const TlsOptions& options, SSL_CTX* context);

// The certificate of who is dialled must name `host` (certificate_names.h). Before the handshake.
void ExpectHost(SSL* ssl, const std::string& host);

// Implements TlsSession::TrustScopedCa.
void AcceptScopedCa(SSL* ssl, FindScopedCa find);
// Returns the CA that verified the client's certificate, or null if no ScopedCa did. It lives as long as `ssl`.
const ScopedCa* VerifyingScopedCa(const SSL* ssl);
// Returns the flag of the other end's key in ListedKeys, or null if the key needs none. It lives as long as `ssl`.
const std::atomic<bool>* KeyWithdrawalOf(const SSL* ssl);

// Why the other end's certificate was refused, for people; empty if it was not.
std::string CertificateRefusalOf(const SSL* ssl);

}  // namespace quorate::env
