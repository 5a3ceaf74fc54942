// CertificateAuthority issues X.509 certificates, using OpenSSL. New keys are ECDSA P-256, which the
// clients of etcd, ZooKeeper and Consul all accept. It reads files, but writes none. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "env/posix/pem_file.h"

namespace quorate::server {

// As a number of days, this makes a certificate valid at any time, whatever the clocks say.
inline constexpr int kNeverExpires = -1;

struct CertificateRequest {
  std::string common_name;
  // The DNS names and IP addresses of a server. If empty, the certificate is valid only for a client.
  std::vector<std::string> hosts = {};
  // Whether a server may also use the certificate as a client, as a member does when it connects to a peer.
  bool also_client = false;
  int days = 0;
  std::string key = {};  // PEM. If empty, a new key is made.
};

struct KeyPairPem {
  std::string certificate;
  std::string key;  // Unencrypted PKCS #8.
};

class CertificateAuthority {
 public:
  static CertificateAuthority Create(const std::string& common_name, int days);
  // Returns a CA that never expires, whose Ed25519 key is the 32 bytes of `seed`. The same arguments give the same
  // certificate on every host. The certificate is also valid for a client and for a server.
  static CertificateAuthority Derive(const std::string& common_name, const std::string& seed);
  // Fails if a file cannot be read, if the key does not match, or if the certificate has expired.
  static Result<CertificateAuthority> Load(const std::string& certificate_file, const std::string& key_file);

  KeyPairPem pem() const;

  // Returns a key and its certificate. No certificate is valid for longer than its CA.
  // REQUIRES that IsValidHost holds for each host, that the common name has at most 64 bytes, and that a given key is
  // one that Issue has returned.
  KeyPairPem Issue(const CertificateRequest& request) const;
  bool HasIssued(X509* certificate) const;
  // Returns a certificate with the same key, names and usages, and a new period of validity.
  // REQUIRES HasIssued(certificate).
  std::string Renew(X509* certificate, int days) const;

 private:
  CertificateAuthority(env::CertificatePtr certificate, env::KeyPtr key)
      : certificate_(std::move(certificate)), key_(std::move(key)) {}
  void Sign(X509* certificate, int days) const;

  env::CertificatePtr certificate_;
  env::KeyPtr key_;
};

// Checks that `name` can be a file name and a certificate's common name.
Status CheckCommonName(const std::string& name);
bool IsIpAddress(const std::string& host);
// Whether `host` is an IP address or a DNS name. A DNS name may start with "*.".
bool IsValidHost(const std::string& host);

}  // namespace quorate::server
