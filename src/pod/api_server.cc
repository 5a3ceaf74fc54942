#include "pod/api_server.h"

#include <cstdlib>
#include <fstream>
#include <utility>

#include "base/quantities.h"
#include "env/posix/tls_context.h"
#include "frontend/json/scanner.h"
#include "toolkit/blocking_http.h"
#include "toolkit/json.h"

namespace quorate::cli::kubernetes {
namespace {

using ObjectFields = std::map<std::string, std::string>;

// Returns the top-level fields of a JSON object, with strings unescaped and other values as raw JSON. The result is
// empty if `text` is not an object.
ObjectFields ParseJsonObject(std::string_view text) {
  namespace json = frontend::json;
  json::Document document{text, {}};
  std::string error;
  ObjectFields fields;
  if (!json::ScanWhole(&document, &error) || document.nodes[0].kind != json::Kind::kObject) return fields;
  for (std::size_t key = 1; key < document.nodes[0].next; key = document.nodes[key + 1].next) {
    const json::Node& value = document.nodes[key + 1];
    fields[json::Unescape(document.TextOf(document.nodes[key]))] = value.kind == json::Kind::kString
                                                                       ? json::Unescape(document.TextOf(value))
                                                                       : std::string(document.TextOf(value));
  }
  return fields;
}

// Kubernetes omits the field if it is zero.
int ParseReplicasField(std::string_view object) {
  return ParseLeadingInteger<int>(ParseJsonObject(object)["replicas"]);
}

Result<std::string> ReadFirstWord(const std::string& file) {
  std::string word;
  if (std::ifstream(file) >> word) return word;
  return Status::FailedPrecondition("cannot read " + file + ": the pod needs its service account's token mounted");
}

}  // namespace

Result<ApiServer> ApiServer::Open(const std::string& account_dir, const PodNames& names) {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr) {
    return Status::FailedPrecondition(
        "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: this command runs only in a pod. Outside "
        "Kubernetes, use quorate serve");
  }
  const Result<env::HostPort> address = env::ParseHostPort(std::string("[") + host + "]:" + port);
  if (!address.ok()) return Status::InvalidArgument("KUBERNETES_SERVICE_HOST: " + address.status().message());
  ASSIGN_OR_RETURN(const std::string k8s_namespace, ReadFirstWord(account_dir + "/namespace"));
  env::TlsOptions options;
  options.ca_file = account_dir + "/ca.crt";
  ASSIGN_OR_RETURN(std::shared_ptr<env::TlsContext> tls, env::TlsContext::Open(std::move(options)));
  ApiServer api;
  api.endpoint_.host = address->host;
  api.endpoint_.port = address->port;
  api.endpoint_.tls = std::move(tls);
  api.names_ = names;
  api.token_file_ = account_dir + "/token";
  api.scale_path_ = "/apis/apps/v1/namespaces/" + k8s_namespace + "/statefulsets/" + names.stateful_set() + "/scale";
  api.record_path_ = "/api/v1/namespaces/" + k8s_namespace + "/configmaps/" + names.stateful_set() + "-cluster";
  return api;
}

Result<std::string> ApiServer::SendRequest(const std::string& method, const std::string& path,
                                           const std::string& body) const {
  ASSIGN_OR_RETURN(const std::string token, ReadFirstWord(token_file_));
  net::HttpHeaders headers{
      {"authorization", "Bearer " + token}, {"user-agent", "quorate"}, {"accept", "application/json"}};
  if (!body.empty()) headers.emplace_back("content-type", "application/merge-patch+json");
  Result<net::HttpReply> reply = SendHttp(endpoint_, {method, path, body, std::move(headers)});
  const std::string error_prefix = "the API server at " + endpoint_.ToString();
  if (!reply.ok()) return Status::Unavailable(error_prefix + ": " + reply.status().message());
  ObjectFields fields = ParseJsonObject(reply->body);
  if (reply->status != 200) {
    return Status(reply->status == 409 ? StatusCode::kAborted : StatusCode::kUnavailable,
                  error_prefix + " refuses " + method + " " + path + ": " +
                      JsonString(std::to_string(reply->status) + " " + fields["message"]));
  }
  // A truncated response must not be mistaken for an empty record.
  if (!fields.contains("metadata")) return Status::Unavailable(error_prefix + ": incomplete response");
  return std::move(reply->body);
}

Result<StatefulSetScale> ApiServer::ReadScale() const {
  ASSIGN_OR_RETURN(const std::string response, SendRequest("GET", scale_path_));
  ObjectFields fields = ParseJsonObject(response);
  return StatefulSetScale{ParseReplicasField(fields["spec"]), ParseReplicasField(fields["status"])};
}

Result<ClusterRecord> ApiServer::ReadRecord() const {
  ASSIGN_OR_RETURN(const std::string response, SendRequest("GET", record_path_));
  ObjectFields fields = ParseJsonObject(response);
  Result<ClusterRecord> record = DecodeRecord(ParseJsonObject(fields["data"]), names_);
  if (record.ok()) record->resource_version = ParseJsonObject(fields["metadata"])["resourceVersion"];
  return record;
}

Status ApiServer::UpdateRecord(const ClusterRecord& before, const ClusterRecord& after) const {
  if (before == after) return Status::Ok();
  ObjectFields values;
  for (const auto& [key, value] : EncodeRecord(before, names_)) values[key] = "null";
  for (const auto& [key, value] : EncodeRecord(after, names_)) values[key] = JsonString(value);
  std::string data;
  for (const auto& [key, value] : values)
    data.append(data.empty() ? "" : ",").append(JsonString(key)).append(":").append(value);
  const std::string metadata = JsonObject().Add("resourceVersion", before.resource_version).Line();
  return SendRequest("PATCH", record_path_, R"({"metadata":)" + metadata + R"(,"data":{)" + data + "}}").status();
}

}  // namespace quorate::cli::kubernetes
