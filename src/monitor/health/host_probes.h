// What the machine says about a member: its name, room on the disk, files set aside, when certificates end.
//
// Asked by Pulse in the background, and by `quorate doctor` for a member that does not run. Thread rule: blocks; a
// CertificateSurvey has one thread at a time. Invariant: nothing is written.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "env/posix/tls_context.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

// The same in all containers of a machine, and says nothing else of it.
std::string MachineFingerprint();
DiskSpace DiskSpaceAt(const std::string& path);
// A folder of node/directory/data_archive.h; empty: none.
std::string FindArchiveFolder(const std::string& data_dir);

class CertificateScanner {
 public:
  // The files of one end, and the flags that name its certificate and its CAs.
  void Add(const env::TlsOptions& files, const std::string& certificate_flag, const std::string& ca_flag);
  void AddMember(const env::TlsOptions& for_clients, const env::TlsOptions& for_peers);
  // Files are read again only when they have changed.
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
