// ApiServer is the pod's client for the Kubernetes API server, authenticated by the pod's service account. It reads the
// scale of the StatefulSet, and reads and updates the ClusterRecord.
//
// Any thread may call it. A call blocks until the response arrives or the server has been silent for five seconds. The
// token and the CA are reloaded for each request, because the kubelet rotates them.
#pragma once

#include <string>

#include "base/result.h"
#include "client/endpoint.h"
#include "pod/cluster_record.h"
#include "pod/pod_names.h"

namespace quorate::cli::kubernetes {

struct StatefulSetScale {
  int desired_replicas = 0;  // spec.replicas
  int current_pods = 0;      // status.replicas
};

class ApiServer {
 public:
  // Uses the server named by KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT. `account_dir` contains the files
  // token, ca.crt and namespace. Sends no request.
  static Result<ApiServer> Open(const std::string& account_dir, const PodNames& names);

  Result<StatefulSetScale> ReadScale() const;
  Result<ClusterRecord> ReadRecord() const;
  // Writes `after`, unless it equals `before`. Returns ABORTED if the ConfigMap has changed since `before` was read.
  Status UpdateRecord(const ClusterRecord& before, const ClusterRecord& after) const;

 private:
  Result<std::string> SendRequest(const std::string& method, const std::string& path,
                                  const std::string& body = {}) const;

  client::Endpoint endpoint_;
  PodNames names_;
  std::string token_file_, scale_path_, record_path_;
};

}  // namespace quorate::cli::kubernetes
