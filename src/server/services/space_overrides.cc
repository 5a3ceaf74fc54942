#include "server/services/space_overrides.h"

#include <openssl/err.h>

#include <algorithm>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "env/posix/certificate_names.h"
#include "env/posix/key_store.h"
#include "env/posix/pem_file.h"
#include "node/config/compaction_flags.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

using Compaction = coord::SpaceOverrides::Compaction;
using Certificates = std::vector<env::CertificatePtr>;

constexpr std::size_t kTrustedCaBytesMax = 16 << 10;  // Every node holds the rows of all spaces in memory.

Result<Certificates> ParseTrustedCa(const std::string& text) {
  if (text.size() > kTrustedCaBytesMax) return Status::InvalidArgument("quorate: a space's CA file has at most 16 KiB");
  const Result<std::string> pem = env::NormalizePem(text);
  Result<Certificates> certificates = pem.ok() ? env::ParseCertificates(*pem) : pem.status();
  if (!certificates.ok())
    return Status::InvalidArgument("quorate: the space's CA file: " + certificates.status().message());
  return certificates;
}

Status ApplyTrustedCa(const std::string& text, coord::SpaceOverrides& overrides) {
  const Result<Certificates> certificates = text.empty() ? Certificates() : ParseTrustedCa(text);
  if (!certificates.ok()) return certificates.status();
  overrides.trusted_ca = env::EncodeCertificates(*certificates);
  overrides.trusted_ca_expires_ms = 0;
  for (const env::CertificatePtr& certificate : *certificates) {
    std::tm end{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &end) != 1)
      return Status::InvalidArgument("quorate: the space's CA file: a certificate has a damaged expiry date");
    overrides.trusted_ca_expires_ms = std::max<std::int64_t>(overrides.trusted_ca_expires_ms, ::timegm(&end) * 1'000);
  }
  return Status::Ok();
}

const char* ModeOf(const coord::SpaceOverrides& overrides) {
  return overrides.compaction == Compaction::kRevision ? "revision" : "periodic";
}

Status ApplyCompaction(const v1::SpaceRequest& request, coord::SpaceOverrides& overrides) {
  if (request.auto_compaction_retention().empty()) {
    overrides.compaction = Compaction::kAsNode;
    overrides.compaction_retention = 0;
    return Status::Ok();
  }
  const Result<host::CompactionPolicy> policy =
      ParseCompactionPolicy(request.has_auto_compaction_mode() ? request.auto_compaction_mode() : ModeOf(overrides),
                            request.auto_compaction_retention());
  if (!policy.ok()) return Status::InvalidArgument("quorate: " + policy.status().message());
  using Mode = host::CompactionPolicy::Mode;
  overrides.compaction = policy->mode == Mode::kOff        ? Compaction::kOff
                         : policy->mode == Mode::kPeriodic ? Compaction::kPeriodic
                                                           : Compaction::kRevision;
  overrides.compaction_retention = policy->retention;
  return Status::Ok();
}

// The result is exact, because a restore parses it again.
std::string FormatRetention(const coord::SpaceOverrides& overrides) {
  const std::uint64_t retention = overrides.compaction_retention;
  if (overrides.compaction != Compaction::kPeriodic) return std::to_string(retention);
  for (const auto& [unit, name] : {std::pair(kHour, "h"), {kMinute, "m"}, {kSecond, "s"}, {kMillisecond, "ms"}}) {
    if (retention % unit == 0) return std::to_string(retention / unit) + name;
  }
  return std::to_string(retention) + "ns";
}

Certificates TrustedBy(const env::TlsOptions& tls) {
  if (tls.ca_file.empty()) return {};
  if (tls.stores) {
    Result<env::KeyStore> store = env::ReadKeyStore("", tls.ca_file, tls.stores->trust_store);
    return store.ok() ? std::move(store->certificates) : Certificates();
  }
  Result<Certificates> certificates = env::ReadCertificates("", tls.ca_file);
  return certificates.ok() ? *std::move(certificates) : Certificates();
}

bool HasKeyOrSignatureOf(X509* certificate, const X509* ca) {
  EVP_PKEY* const own_key = X509_get0_pubkey(certificate);
  EVP_PKEY* const ca_key = X509_get0_pubkey(ca);
  const bool found = own_key != nullptr && ca_key != nullptr &&
                     (EVP_PKEY_eq(own_key, ca_key) == 1 || X509_verify(certificate, ca_key) == 1);
  ERR_clear_error();
  return found;
}

}  // namespace

Status ApplyOverrides(const v1::SpaceRequest& request, coord::SpaceOverrides& overrides) {
  if (request.has_trusted_ca()) RETURN_IF_ERROR(ApplyTrustedCa(request.trusted_ca(), overrides));
  if (request.has_auto_compaction_retention()) return ApplyCompaction(request, overrides);
  if (!request.has_auto_compaction_mode()) return Status::Ok();
  return Status::InvalidArgument("quorate: --auto-compaction-mode requires --auto-compaction-retention");
}

void DescribeOverrides(const coord::SpaceOverrides& overrides, v1::SpaceRequest* settings) {
  if (!overrides.trusted_ca.empty()) settings->set_trusted_ca(overrides.trusted_ca);
  if (overrides.compaction == Compaction::kAsNode) return;
  settings->set_auto_compaction_mode(ModeOf(overrides));
  settings->set_auto_compaction_retention(FormatRetention(overrides));
}

Status CheckSpaceCa(const ServeConfig& config, const v1::SpaceRequest& request) {
  if (request.trusted_ca().empty()) return Status::Ok();
  ASSIGN_OR_RETURN(const Certificates certificates, ParseTrustedCa(request.trusted_ca()));
  std::vector<const env::TlsOptions*> ports{&config.etcd_tls, &config.peer_tls};
  const bool zookeeper_tls = config.zookeeper != nullptr && config.zookeeper->auth.listen_secure;
  if (zookeeper_tls) ports.push_back(&config.zookeeper->auth.tls->options());
  if (!zookeeper_tls && !config.etcd_tls.enabled()) {
    return Status::FailedPrecondition("quorate: node " + config.name +
                                      " serves clients without TLS, so a space's CA would protect nothing: start the "
                                      "nodes with --cert-file and --key-file, or pass --trusted-ca-file ''");
  }
  for (const env::TlsOptions* port : ports) {
    for (const env::CertificatePtr& trusted : TrustedBy(*port)) {
      for (const env::CertificatePtr& own : certificates) {
        if (!HasKeyOrSignatureOf(own.get(), trusted.get())) continue;
        return Status::InvalidArgument("quorate: " + port->ca_file + " on node " + config.name + " already trusts " +
                                       env::QuotedSubject(own.get()) +
                                       ", so its certificates would count outside the space: use a separate CA");
      }
    }
  }
  return Status::Ok();
}

}  // namespace quorate::server
