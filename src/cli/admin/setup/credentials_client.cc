#include "cli/admin/setup/credentials_client.h"

#include <algorithm>
#include <array>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/setup/join_token.h"
#include "node/credentials/key_file.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli::setup {
namespace {

template <class Response>
Result<Response> CallCredentials(client::EtcdClient& client, const std::string& method,
                                 const google::protobuf::MessageLite& request, client::EtcdClient::Effect effect) {
  Response response;
  RETURN_IF_ERROR(client.Invoke("/quorate.v1.Credentials/" + method, request, &response, effect));
  return response;
}

const char* KindNameOf(const v1::Credential& credential) {
  constexpr std::array kNames{"client", "zookeeper-client", "node", "join-token", "unknown"};
  return kNames.at(std::min<std::size_t>(credential.kind(), kNames.size() - 1));
}

std::string TimeOrNothing(std::int64_t unix_ms) {
  return unix_ms == 0 ? "" : FormatTime(unix_ms * std::int64_t{kMillisecond});
}

}  // namespace

Result<v1::CreateCredentialResponse> CreateCredential(client::EtcdClient& client,
                                                      const v1::CreateCredentialRequest& request) {
  return CallCredentials<v1::CreateCredentialResponse>(client, "Create", request, client::EtcdClient::Effect::kWrite);
}

Result<v1::CredentialList> ListCredentials(client::EtcdClient& client) {
  return CallCredentials<v1::CredentialList>(client, "List", v1::ListCredentialsRequest(),
                                             client::EtcdClient::Effect::kRead);
}

Result<v1::CredentialList> RevokeCredentials(client::EtcdClient& client, const std::string& id_or_name) {
  v1::RevokeCredentialsRequest request;
  request.set_id_or_name(id_or_name);
  return CallCredentials<v1::CredentialList>(client, "Revoke", request, client::EtcdClient::Effect::kWrite);
}

Result<std::string> MakeJoinCommand(client::EtcdClient& client, const std::string& endpoints,
                                    std::int64_t ttl_seconds) {
  v1::CreateCredentialRequest request;
  request.set_kind(v1::Credential::JOIN_TOKEN);
  request.set_ttl_seconds(ttl_seconds);
  ASSIGN_OR_RETURN(const v1::CreateCredentialResponse created, CreateCredential(client, request));
  ASSIGN_OR_RETURN(const std::string ca_fingerprint, server::FingerprintOfPem(created.ca_certificate()));
  return "quorate join " + FormatJoinToken({endpoints, ca_fingerprint, created.secret()});
}

std::string FormatCredentials(const v1::CredentialList& list, bool as_json) {
  Table table({"ID", "KIND", "NAME", "CREATED", "EXPIRES"});
  std::string lines;
  for (const v1::Credential& credential : list.credentials()) {
    const std::string created = TimeOrNothing(credential.created_unix_ms());
    const std::string expires = TimeOrNothing(credential.expires_unix_ms());
    table.Add({Printable(credential.id()), KindNameOf(credential),
               credential.name().empty() ? "-" : Printable(credential.name()), created,
               expires.empty() ? "never" : expires});

    JsonObject line;
    line.Add("id", credential.id()).Add("kind", KindNameOf(credential)).Add("name", credential.name());
    lines += line.Add("created", created).Add("expires", expires).Line() + "\n";
  }
  return as_json ? lines : table.Text();
}

}  // namespace quorate::cli::setup
