#include "agent/config/security_settings.h"

#include <algorithm>
#include <string>

#include "agent/config/ca_directory.h"
#include "base/base64.h"
#include "base/quantities.h"

namespace quorate::cli::consul {
namespace {

// Reads the TLS settings of one protocol. Each setting falls back on `tls.defaults`.
class TlsBlockReader {
 public:
  TlsBlockReader(MergedSettings& settings, const char* protocol) : settings_(settings), protocol_(protocol) {}

  bool Bool(const char* key) { return settings_.Bool(PathOf(key)); }
  std::string Text(const char* key) { return settings_.Text(PathOf(key)); }
  void Fail(const char* key, const std::string& reason) { settings_.Fail(PathOf(key), reason); }

  env::TlsOptions ReadOptions(bool open_files, std::vector<std::string>* warnings) {
    env::TlsOptions options;
    options.certificate_file = Text("cert_file");
    options.key_file = Text("key_file");
    if (options.certificate_file.empty() != options.key_file.empty())
      Fail(options.key_file.empty() ? "cert_file" : "key_file", "needs both cert_file and key_file");
    options.ca_file = Text("ca_file");
    if (const std::string directory = options.ca_file.empty() ? Text("ca_path") : ""; !directory.empty()) {
      const Result<std::string> bundle = open_files ? BundleCaDirectory(directory) : directory;
      if (!bundle.ok()) Fail("ca_path", "is unusable: " + bundle.status().message());
      options.ca_file = bundle.ok() ? *bundle : "";
    }
    options.client_cert_auth = Bool("verify_incoming");
    options.only_tls13 = RequiresTls13();
    if (const std::string version = Text("tls_min_version"); version.ends_with('0') || version.ends_with('1'))
      warnings->push_back("tls_min_version is raised to TLS 1.2 for " + protocol_);
    const Result<std::string> ciphers = env::ParseCipherSuites(Text("tls_cipher_suites"));
    if (!ciphers.ok()) Fail("tls_cipher_suites", "is invalid: " + ciphers.status().message());
    options.ciphers = ciphers.ok() ? *ciphers : "";
    return options;
  }

 private:
  std::string PathOf(const char* key) const {
    const std::string own = "tls." + protocol_ + "." + key;
    return settings_.Has(own) ? own : std::string("tls.defaults.") + key;
  }

  // Versions before 1.2 are never offered, so a lower minimum is enforced too.
  bool RequiresTls13() {
    constexpr std::string_view kLower[] = {"", "tls10", "tls11", "tls12", "TLSv1_0", "TLSv1_1", "TLSv1_2", "TLS_AUTO"};
    const std::string version = Text("tls_min_version");
    if (version == "tls13" || version == "TLSv1_3") return true;
    if (std::ranges::count(kLower, version) == 0) Fail("tls_min_version", "must be like TLSv1_2 or TLSv1_3");
    return false;
  }

  MergedSettings& settings_;
  const std::string protocol_;
};

void ReadInternalTls(MergedSettings& settings, bool open_files, ConsulConfig* config) {
  TlsBlockReader block(settings, "internal_rpc");
  const env::TlsOptions options = block.ReadOptions(open_files, &config->warnings);
  if (settings.Bool("enable_agent_tls_for_checks")) {
    config->agent.check_tls = options;
    config->agent.check_tls.client_cert_auth = false;
  }

  InternalTls& tls = config->tls;
  tls.ca_file = options.ca_file;
  tls.cert_file = options.certificate_file;
  tls.key_file = options.key_file;
  tls.only_tls13 = options.only_tls13;
  tls.ciphers = options.ciphers;
  tls.verify_incoming = options.client_cert_auth;
  tls.verify_server_hostname = block.Bool("verify_server_hostname");
  tls.verify_outgoing = block.Bool("verify_outgoing") || tls.verify_server_hostname;
  tls.auto_encrypt = settings.Bool(config->server ? "auto_encrypt.allow_tls" : "auto_encrypt.tls");
  if (const char* other = config->server ? "auto_encrypt.tls" : "auto_encrypt.allow_tls"; settings.Bool(other))
    settings.Fail(other, config->server ? "can only be used on a client" : "can only be used on a server");
  if (!open_files) return;  // Consul checks the rest only when it starts.
  if (tls.verify_outgoing && tls.ca_file.empty())
    block.Fail(tls.verify_server_hostname ? "verify_server_hostname" : "verify_outgoing", "needs ca_file or ca_path");
  if (config->server && tls.verify_incoming && (tls.ca_file.empty() || tls.cert_file.empty()))
    block.Fail("verify_incoming", "needs cert_file, key_file, and ca_file or ca_path");
}

void ReadHttpsTls(MergedSettings& settings, bool open_files, ConsulConfig* config) {
  AgentArguments& agent = config->agent;
  if (agent.listen_https.empty()) return;
  TlsBlockReader block(settings, "https");
  agent.https = block.ReadOptions(open_files, &config->warnings);
  agent.https.http = true;
  if (!agent.https.client_cert_auth) agent.https.ca_file.clear();  // A CA would make the port require certificates.
  if (open_files && agent.https.client_cert_auth && agent.https.ca_file.empty())
    block.Fail("verify_incoming", "needs ca_file or ca_path");
  if (agent.https.enabled()) return;
  agent.https.self_signed = config->tls.auto_encrypt && !config->server;
  if (agent.https.self_signed) {
    config->warnings.emplace_back("HTTPS uses a self-signed certificate, because auto_encrypt issues none here");
    server::AddUnlessAccepted(
        {"auto_encrypt.tls", "HTTPS uses a self-signed certificate, which clients that verify it refuse"},
        &agent.ignored_settings);
  } else {
    config->warnings.emplace_back("the HTTPS port stays closed, because cert_file is not set");
    agent.listen_https.clear();
  }
}

void ReadEncryptKey(MergedSettings& settings, ConsulConfig* config) {
  std::string error;
  if (!DecodeBase64(settings.Text("encrypt"), &config->encrypt_key, &error))
    return settings.Fail("encrypt", "has invalid key: " + error);
  const std::size_t bytes = config->encrypt_key.size();
  if (bytes != 0 && bytes != 16 && bytes != 24 && bytes != 32)
    settings.Fail("encrypt", "has invalid key: key size must be 16, 24 or 32 bytes");
}

// Quorate's default is Consul's: without servers, an agent uses the rights that it last saw for a token.
void ReadDownPolicy(MergedSettings& settings, ConsulConfig* config) {
  constexpr std::uint64_t kDefaultTokenTtlNs = 30 * kSecond;
  const std::string policy = settings.Text("acl.down_policy", "extend-cache");
  if (policy == "deny") {
    config->agent.token_ttl_ns = settings.Duration("acl.token_ttl", kDefaultTokenTtlNs);
  } else if (policy != "extend-cache" && policy != "async-cache") {
    const std::string consequence = "without servers, an agent uses the rights that it last saw for a token";
    config->warnings.push_back("acl.down_policy has no effect: " + consequence);
    server::AddUnlessAccepted({"acl.down_policy", consequence}, &config->agent.ignored_settings);
  }
}

void ReadAclSettings(MergedSettings& settings, ConsulConfig* config) {
  // Each agent adds its default token to requests. The member gets none, or it would apply it for other agents too.
  AgentArguments& agent = config->agent;
  agent.default_token = settings.Text("acl.tokens.default");
  agent.dns_token = settings.Text("acl.tokens.dns");
  agent.agent_token = settings.Text("acl.tokens.agent");
  agent.registration_token = settings.Text("acl.tokens.config_file_service_registration");
  agent.recovery_token = settings.Text("acl.tokens.agent_recovery");
  agent.default_token_is_fallback = true;
  if (settings.Bool("acl.enable_token_persistence") && !config->dev) agent.token_directory = config->data_dir;

  frontend::consul::AclOptions& acl = config->member.api.acl;
  acl.enabled = settings.Bool("acl.enabled");
  agent.acls_disabled = !acl.enabled;
  const std::string policy = settings.Text("acl.default_policy", "allow");
  if (!acl.enabled) {
    if (policy != "allow") config->warnings.emplace_back("acl.default_policy has no effect without acl.enabled = true");
    return;
  }
  if (policy != "allow" && policy != "deny") settings.Fail("acl.default_policy", "must be allow or deny");
  acl.default_allow = policy == "allow";
  ReadDownPolicy(settings, config);
  if (!config->server) return;
  acl.key_list_policy = settings.Bool("acl.enable_key_list_policy");
  acl.master_token = settings.Text("acl.tokens.initial_management");
}

void RefuseUnenforceableSettings(MergedSettings& settings, ConsulConfig* config) {
  const auto refuse = [&settings](std::string_view path, const std::string& reason) {
    settings.Fail(path, "cannot be enforced: " + reason);
  };
  const std::string primary = coord::consul::Lower(settings.Text("primary_datacenter"));
  if (!primary.empty() && primary != config->datacenter) {
    if (config->member.api.acl.enabled) refuse("primary_datacenter", "ACLs are not replicated from another datacenter");
    config->warnings.emplace_back("primary_datacenter has no effect: this datacenter is independent of all others");
    server::AddUnlessAccepted({"primary_datacenter", "this datacenter is independent of all others"},
                              &config->agent.ignored_settings);
  }
  if (settings.Bool("auto_config.enabled"))
    refuse("auto_config.enabled", "the servers hand out no tokens, keys or certificates, so put them in this file");
  config->audit = settings.Bool("audit.enabled");
  if (config->audit) {
    config->warnings.emplace_back(
        config->server ? "audit: every write is recorded in the folder `journal` of data_dir, in Quorate's format. "
                         "Sinks are not used, and reads are not recorded"
                       : "audit has no effect on a client: enable it on the servers, which record every write");
  }
  if (!settings.Text("segment").empty()) refuse("segment", "there are no network segments");
  if (const std::string partition = settings.Text("partition"); !partition.empty() && partition != "default")
    refuse("partition", "there is only the default partition");
  // With this setting, a client does not answer other agents.
  if (config->server && !settings.List("serf_lan_allowed_cidrs").empty())
    refuse("serf_lan_allowed_cidrs", "restrict the servers' ports with a firewall or TLS, and remove this setting");
}

}  // namespace

void ReadSecuritySettings(MergedSettings& settings, bool open_files, ConsulConfig* config) {
  ReadAclSettings(settings, config);
  ReadEncryptKey(settings, config);
  ReadInternalTls(settings, open_files, config);
  ReadHttpsTls(settings, open_files, config);
  RefuseUnenforceableSettings(settings, config);
  config->agent.enable_local_script_checks = settings.Bool("enable_local_script_checks");
  if (settings.Bool("enable_script_checks")) {
    config->agent.enable_local_script_checks = true;
    config->warnings.emplace_back(
        "enable_script_checks acts as enable_local_script_checks: scripts cannot be registered through the API");
    server::AddUnlessAccepted(
        {"enable_script_checks", "programs cannot register script checks; those in files still run"},
        &config->agent.ignored_settings);
  }
}

}  // namespace quorate::cli::consul
