#include "agent/agent_tokens.h"

#include <filesystem>
#include <memory>

#include "base/sha256.h"
#include "env/posix/posix_disk.h"
#include "env/posix/text_file.h"
#include "frontend/consul/input.h"
#include "node/directory/sealed_file.h"
#include "toolkit/json.h"

namespace quorate::cli::consul {
namespace {

constexpr char kPersistedTokensFile[] = "acl-tokens.json";

Result<std::string> TokenFromFileOr(const std::string& file, const std::string& token) {
  return file.empty() ? token : env::ReadTokenFile(file);
}

// Translates the names of older versions of Consul.
std::string CurrentKindOf(const std::string& kind) {
  if (kind == "acl_token") return "default";
  if (kind == "acl_agent_token") return "agent";
  if (kind == "agent_master" || kind == "acl_agent_master_token") return "agent_recovery";
  return kind;
}

}  // namespace

Result<AgentTokens> AgentTokens::Load(const AgentArguments& arguments) {
  const Result<std::string> own = TokenFromFileOr(arguments.servers.token_file, arguments.agent_token);
  const Result<std::string> for_clients = TokenFromFileOr(arguments.default_token_file, arguments.default_token);
  RETURN_IF_ERROR(own.ok() ? for_clients.status() : own.status());
  AgentTokens tokens;
  tokens.directory_ = arguments.token_directory;
  tokens.default_is_fallback_ = arguments.default_token_is_fallback;
  tokens.tokens_ = {{"agent", *own},
                    {"default", *for_clients},
                    {"dns", arguments.dns_token},
                    {"agent_recovery", arguments.recovery_token},
                    {"config_file_service_registration", arguments.registration_token}};
  tokens.configured_ = tokens.tokens_;
  const std::string path = tokens.directory_ + "/" + kPersistedTokensFile;
  if (std::error_code ignored; tokens.directory_.empty() || !std::filesystem::exists(path, ignored)) return tokens;
  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(path));
  frontend::consul::Input input(text);
  for (const auto& [name, token] : input.root().Map()) {
    if (token.empty()) continue;
    const std::string kind = CurrentKindOf(name);
    if (!tokens.tokens_[kind].empty() && tokens.tokens_[kind] != token)
      tokens.warnings_.push_back(("acl.tokens." + kind).append(" has no effect: it is overridden by ").append(path));
    tokens.tokens_[kind] = tokens.persisted_[kind] = token;
  }
  RETURN_IF_ERROR(input.status((path + ": ").c_str()));
  return tokens;
}

void AgentTokens::KeepReplacements(const AgentTokens& before) {
  for (const auto& [kind, token] : configured_) {
    if (before.configured_.at(kind) == token) tokens_[kind] = before.tokens_.at(kind);
  }
}

// Only hashes are compared, so the time of the comparison reveals nothing about the token.
bool AgentTokens::IsRecoveryToken(const std::string& token) const {
  const std::string& recovery = tokens_.at("agent_recovery");
  return !recovery.empty() && Sha256::Of(token) == Sha256::Of(recovery);
}

const std::string& AgentTokens::Find(const std::string& kind, bool may_use_default) const {
  const std::string& token = tokens_.at(kind);
  return token.empty() && may_use_default ? tokens_.at("default") : token;
}

Status AgentTokens::Set(std::string kind, const std::string& token, env::Executor& executor) {
  kind = CurrentKindOf(kind);
  if (!directory_.empty()) {
    persisted_[kind] = token;
    JsonObject json;
    for (const auto& [name, value] : persisted_) json.Add(name, value);
    const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(directory_, executor);
    RETURN_IF_ERROR(disk.ok() ? server::WriteWhole(**disk, kPersistedTokensFile, json.Line()) : disk.status());
  }
  tokens_[kind] = token;
  return Status::Ok();
}

}  // namespace quorate::cli::consul
