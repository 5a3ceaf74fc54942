// Inspects the machine that a member runs on: its identity, free disk space, archived data and certificate expiry.
//
// The functions block on I/O and write nothing. They do not need a running member, so `quorate doctor` can use them on
// a stopped one.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "env/posix/tls_context.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

// Returns a hash that is equal in all containers on one machine, and reveals nothing else about the machine.
std::string MachineFingerprint();
// Returns zeros if the file system cannot be queried.
DiskSpace DiskSpaceAt(const std::string& path);
// Returns the name of the newest set-back-N folder (node/directory/data_archive.h), or an empty string.
std::string FindArchiveFolder(const std::string& data_dir);
// Returns true if the log ends before a write that had been synced. Reads the whole log, so no server may use it.
bool HasLostEndOfLog(const std::string& data_dir);

// CertificateScanner reports when the configured certificates expire, or why they are unusable. Not thread-safe.
class CertificateScanner {
 public:
  // Adds the files of one TLS endpoint. The flag names identify the certificate and the CA file in the results.
  void Add(const env::TlsOptions& files, const std::string& certificate_flag, const std::string& ca_flag);
  void AddMember(const env::TlsOptions& for_clients, const env::TlsOptions& for_peers);
  // Returns the state of all certificates. Files are read again only if they have changed or were unusable.
  std::vector<Certificate> Scan();

 private:
  struct TlsFiles {
    env::TlsOptions files;
    std::string certificate_flag;
    std::string ca_flag;
    std::vector<std::filesystem::file_time_type> modified_times = {};
    std::vector<Certificate> certificates = {};
  };
  static std::vector<Certificate> Read(const TlsFiles& source);

  std::vector<TlsFiles> sources_;
};

}  // namespace quorate::server::health
