#include "node/credentials/key_file.h"

#include <memory>
#include <optional>
#include <utility>

#include "coord/space/rows.h"
#include "env/posix/asio_executor.h"
#include "env/posix/file_bytes.h"
#include "env/posix/listed_keys.h"
#include "env/posix/posix_disk.h"
#include "node/directory/sealed_file.h"

namespace quorate::server {
namespace {

constexpr std::string_view kKeyListMagic = "QRTKEYS1";

}  // namespace

std::string EncodeKeyList(const KeyList& list) {
  coord::PlacementPolicy row;
  row.version = list.version;
  row.listed_keys = list.keys;

  Writer out;
  out.PutRaw(kKeyListMagic);
  out.PutRaw(coord::EncodeRow(row));
  return Seal(std::move(out));
}

Result<KeyList> DecodeKeyList(std::string_view encoded) {
  ASSIGN_OR_RETURN(const std::string_view fields, Unseal(encoded, kKeyListMagic, kListedKeysFile));
  std::optional<coord::PlacementPolicy> row = coord::DecodePolicyRow(fields);
  if (!row) return Status::DataLoss("the list of keys is of a newer version");
  return KeyList{row->version, std::move(row->listed_keys)};
}

Result<KeyList> ReadKeyList(const std::string& tls_dir) {
  const Result<std::string> encoded = env::ReadFileBytes(tls_dir + "/" + kListedKeysFile);
  if (encoded.status().code() == StatusCode::kNotFound) return KeyList();
  RETURN_IF_ERROR(encoded.status());
  return DecodeKeyList(*encoded);
}

Status ReplaceFile(const std::string& directory, const std::string& name, std::string_view content) {
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(directory, executor));
  return WriteWhole(*disk, name, content);
}

Result<CertificateAuthority> LoadClusterCa(const std::string& tls_dir) {
  return CertificateAuthority::Load(tls_dir + "/ca.crt", tls_dir + "/ca.key");
}

KeyPairPem IssueNodeCertificate(const CertificateAuthority& ca, const std::string& name, const std::string& host) {
  return ca.Issue({.common_name = name, .hosts = {host}, .also_client = true, .days = kNeverExpires});
}

Result<std::string> FingerprintOfPem(const std::string& pem) {
  ASSIGN_OR_RETURN(const std::vector<env::CertificatePtr> certificates, env::ParseCertificates(pem));
  return env::KeyFingerprint(certificates.front().get());
}

}  // namespace quorate::server
