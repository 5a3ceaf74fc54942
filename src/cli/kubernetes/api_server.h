// ApiServer: the three requests that a pod makes of Kubernetes, with its service account.
//
// Made by command.cc. Thread rule: any thread; a call blocks until it is answered, or five seconds pass in silence.
// Token and CA are read for each request, since the kubelet renews them.
#pragma once

#include <string>

#include "base/result.h"
#include "cli/kubernetes/cluster_record.h"
#include "cli/kubernetes/pod_names.h"
#include "client/endpoint.h"

namespace quorate::cli::kubernetes {

struct StatefulSetScale {
  int desired_replicas = 0;  // that are wanted
  int current_pods = 0;      // that there are
};

class ApiServer {
 public:
  // The one of KUBERNETES_SERVICE_HOST and _PORT; `account` is the folder with token, ca.crt and namespace. Asks
  // nothing yet.
  static Result<ApiServer> Open(const std::string& account_dir, const PodNames& names);

  Result<StatefulSetScale> ReadScale() const;
  Result<ClusterRecord> ReadRecord() const;
  // Writes what differs, if anything. ABORTED: somebody has written since `before` was read.
  Status UpdateRecord(const ClusterRecord& before, const ClusterRecord& after) const;

 private:
  Result<std::string> SendRequest(const std::string& method, const std::string& path,
                                  const std::string& body = {}) const;

  client::Endpoint endpoint_;
  PodNames names_;
  std::string token_file_, scale_path_, record_path_;
};

}  // namespace quorate::cli::kubernetes
