// The calls of quorate.v1.Credentials that several commands make. They block. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "client/etcd_client.h"
#include "quorate/credentials.pb.h"

namespace quorate::cli::setup {

inline constexpr std::int64_t kJoinTokenSeconds = 3'600;

Result<v1::CreateCredentialResponse> CreateCredential(client::EtcdClient& client,
                                                      const v1::CreateCredentialRequest& request);
Result<v1::CredentialList> ListCredentials(client::EtcdClient& client);
Result<v1::CredentialList> RevokeCredentials(client::EtcdClient& client, const std::string& id_or_name);

// Makes a join token for the client ports in `endpoints`, and returns the command that uses it.
Result<std::string> MakeJoinCommand(client::EtcdClient& client, const std::string& endpoints, std::int64_t ttl_seconds);

std::string FormatCredentials(const v1::CredentialList& list, bool as_json);

}  // namespace quorate::cli::setup
