// ReplacementWait reports the loss of a node that waits to be replaced (lifecycle/loss_report.h). It runs on the main
// thread, before the node has opened its log or its peer port.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "env/disk.h"
#include "env/posix/tls_context.h"
#include "lifecycle/inquiry.h"
#include "node/config/config.h"

namespace quorate::server {

class ReplacementWait {
 public:
  // Logs `loss`, which describes what is lost. `tls` may be null.
  ReplacementWait(ServeConfig config, env::Disk& disk, const std::string& loss, std::shared_ptr<env::TlsContext> tls);
  ReplacementWait(const ReplacementWait&) = delete;
  ReplacementWait& operator=(const ReplacementWait&) = delete;

  std::string status() const;  // For the probes.
  // Sends the report to each peer, and to those in `seen`, which may have moved. Returns true if the cluster no longer
  // counts on this member. Otherwise blocks until the next report is due.
  bool ReportOnce(const std::vector<Member>& seen);

 private:
  const ServeConfig config_;
  const std::shared_ptr<env::TlsContext> tls_;
  const LossReport report_;
  Inquiry inquiry_;
};

}  // namespace quorate::server
