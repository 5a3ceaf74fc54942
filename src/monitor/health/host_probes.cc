#include "monitor/health/host_probes.h"

#include <openssl/err.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/crc32c.h"
#include "env/posix/asio_executor.h"
#include "env/posix/pem_file.h"
#include "env/posix/posix_disk.h"
#include "wal/archive.h"

namespace quorate::server::health {
namespace {

std::int64_t NotAfter(const X509* certificate) {
  std::tm end{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? ::timegm(&end) : 0;
}

Result<env::CertificatePtr> CertificateOfKey(const env::TlsOptions& files) {
  ASSIGN_OR_RETURN(std::vector<env::CertificatePtr> all, env::ReadCertificates("certificate", files.certificate_file));
  ASSIGN_OR_RETURN(const env::KeyPtr key, env::ReadKey("key", files.key_file));
  for (env::CertificatePtr& certificate : all) {
    if (X509_check_private_key(certificate.get(), key.get()) == 1) return std::move(certificate);
  }
  return Status::InvalidArgument(files.key_file + " is not its key");
}

// A bundle may contain expired CAs. Returns the latest expiry among the CAs named as the issuer of `leaf`, or among all
// CAs if none matches.
std::int64_t CaExpiry(const std::vector<env::CertificatePtr>& authorities, const X509* leaf) {
  std::pair<bool, std::int64_t> best;
  for (const env::CertificatePtr& ca : authorities) {
    const bool issuer =
        leaf != nullptr && X509_NAME_cmp(X509_get_subject_name(ca.get()), X509_get_issuer_name(leaf)) == 0;
    best = std::max(best, {issuer, NotAfter(ca.get())});
  }
  return best.second;
}

}  // namespace

std::string MachineFingerprint() {
  std::string machine_id;
  if (!(std::ifstream("/proc/sys/kernel/random/boot_id") >> machine_id)) {  // A sandbox may hide /proc/sys.
    char host[256] = {};
    ::gethostname(host, sizeof host - 1);
    std::ifstream("/etc/machine-id") >> machine_id;
    machine_id += host;
  }
  return std::to_string(Crc32c(machine_id));
}

DiskSpace DiskSpaceAt(const std::string& path) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(path, error);
  if (error) return {};
  return {static_cast<std::int64_t>(space.available), static_cast<std::int64_t>(space.capacity)};
}

bool HasLostEndOfLog(const std::string& data_dir) {
  env::AsioExecutor executor;
  const auto disk = env::PosixDisk::OpenReadOnly(data_dir, executor);
  if (!disk.ok()) return false;
  const auto log = wal::ArchiveReader::Open(**disk);
  return log.ok() && (*log)->has_lost_end();
}

std::string FindArchiveFolder(const std::string& data_dir) {
  std::error_code error;
  std::string found;
  for (std::filesystem::directory_iterator at(data_dir, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    const bool has_higher_number = std::pair(name.size(), name) > std::pair(found.size(), found);
    if (name.starts_with("set-back-") && has_higher_number) found = name;
  }
  return found;
}

void CertificateScanner::Add(const env::TlsOptions& files, const std::string& certificate_flag,
                             const std::string& ca_flag) {
  if (!files.certificate_file.empty() || !files.ca_file.empty()) sources_.push_back({files, certificate_flag, ca_flag});
}

void CertificateScanner::AddMember(const env::TlsOptions& for_clients, const env::TlsOptions& for_peers) {
  Add(for_clients, "--cert-file", "--trusted-ca-file");
  Add(for_peers, "--peer-cert-file", "--peer-trusted-ca-file");
  if (for_peers.dial_certificate_file.empty()) return;
  env::TlsOptions dialling = for_peers.ForDialling();
  dialling.ca_file.clear();
  Add(dialling, "--peer-client-cert-file", "");
}

std::vector<Certificate> CertificateScanner::Scan() {
  std::vector<Certificate> all;
  for (TlsFiles& source : sources_) {
    if (const auto current_context = source.files.current_context) {  // A reload may have named other files.
      source.files = source.files.Current();
      source.files.current_context = current_context;
    }
    std::vector<std::filesystem::file_time_type> modified_times;
    for (const std::string& file : {source.files.certificate_file, source.files.key_file, source.files.ca_file}) {
      std::error_code error;
      modified_times.push_back(std::filesystem::last_write_time(file, error));
    }
    if (std::exchange(source.modified_times, modified_times) != modified_times) source.certificates = Read(source);
    for (const Certificate& found : source.certificates) {
      if (!found.problem.empty()) source.modified_times.clear();  // A chmod may fix it without changing the mtime.
      all.push_back(found);
    }
  }
  return all;
}

std::vector<Certificate> CertificateScanner::Read(const TlsFiles& source) {
  std::vector<Certificate> found;
  env::CertificatePtr leaf;
  if (!source.files.certificate_file.empty()) {
    Result<env::CertificatePtr> read = CertificateOfKey(source.files);
    found.push_back({source.certificate_flag, source.files.certificate_file, read.ok() ? NotAfter(read->get()) : 0,
                     read.status().message()});
    if (read.ok()) leaf = *std::move(read);
  }
  if (!source.files.ca_file.empty()) {
    const Result<std::vector<env::CertificatePtr>> read = env::ReadCertificates("CA", source.files.ca_file);
    found.push_back(
        {source.ca_flag, source.files.ca_file, read.ok() ? CaExpiry(*read, leaf.get()) : 0, read.status().message()});
  }
  ERR_clear_error();
  return found;
}

}  // namespace quorate::server::health
