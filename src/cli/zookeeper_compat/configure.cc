#include "cli/zookeeper_compat/configure.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <vector>

#include "cli/zookeeper_compat/image_variables.h"
#include "env/posix/file_bytes.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr std::string_view kGeneratedHeader =
    "# Written from the environment at each start. Remove this line to keep your changes.";

struct ImageLayout {
  std::string_view name;
  std::string config_file, data_dir, log_dir;
  Result<ImageConfig> (*translate)(const Variables&);
  std::vector<std::string_view> own_variables;  // Prefixes of the variables that only this image reads.
  bool overwrites_files = false;                // Otherwise an existing zoo.cfg or myid wins over the variables.
};

// Omits the variables like ZOOKEEPER_CLIENT_PORT=tcp://10.0.0.1:2181 that Kubernetes sets for each service. Strips the
// trailing newline that a value from a secret often has.
Variables ReadImageVariables() {
  Variables variables;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry, name = text.substr(0, text.find('='));
    std::string_view value = text.substr(std::min(name.size() + 1, text.size()));
    value = value.substr(0, value.find_last_not_of("\r\n") + 1);
    if (!value.empty() && !value.starts_with("tcp://")) variables.emplace(name, value);
  }
  return variables;
}

std::vector<ImageLayout> KnownImages(const Variables& variables, const std::string& root) {
  const std::string bitnami_log_dir = ValueOf(variables, "ZOO_DATA_LOG_DIR");
  return {{"official",
           root + ValueOf(variables, "ZOO_CONF_DIR", "/conf") + "/zoo.cfg",
           root + ValueOf(variables, "ZOO_DATA_DIR", "/data"),
           root + ValueOf(variables, "ZOO_DATA_LOG_DIR", "/datalog"),
           TranslateOfficial,
           {"ZOO_MY_ID", "ZOO_CFG_EXTRA", "ZOO_STANDALONE_ENABLED", "ZOO_ADMINSERVER_ENABLED"}},
          {"confluent",
           root + "/etc/kafka/zookeeper.properties",
           root + "/var/lib/zookeeper/data",
           root + "/var/lib/zookeeper/log",
           TranslateConfluent,
           {"ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SECURE_CLIENT_PORT", "ZOOKEEPER_SERVER", "ZOOKEEPER_TICK_TIME"},
           true},
          {"bitnami",
           root + "/opt/bitnami/zookeeper/conf/zoo.cfg",
           root + "/bitnami/zookeeper/data",
           bitnami_log_dir.empty() ? "" : root + bitnami_log_dir,
           TranslateBitnami,
           {"ALLOW_ANONYMOUS_LOGIN", "BITNAMI_", "ZOO_SERVER_", "ZOO_ENABLE_", "ZOO_TLS_", "ZOO_PORT_NUMBER",
            "ZOO_HEAP_SIZE", "ZOO_LISTEN_ALLIPS_ENABLED", "ZOO_RECONFIG_ENABLED"}}};
}

bool PathExists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

bool HasServerData(const ImageLayout& image) {
  return PathExists(image.data_dir + "/quorate") || PathExists(image.data_dir + "/version-2");
}

bool HasMountedConfig(const ImageLayout& image) {
  if (image.overwrites_files || !PathExists(image.config_file)) return false;
  std::ifstream file(image.config_file);
  std::string first_line;
  return !std::getline(file, first_line) || first_line != kGeneratedHeader;
}

// Returns true if `directory` or one of its ancestors below `root` is a mount point.
bool IsOnVolume(const std::string& directory, const std::string& root) {
  std::ifstream mounts("/proc/self/mounts");
  for (std::string source, target, rest; mounts >> source >> target && std::getline(mounts, rest);) {
    if (target.size() > root.size() + 1 && (directory + "/").starts_with(target + "/")) return true;
  }
  return false;
}

std::size_t CountOwnVariables(const ImageLayout& image, const Variables& variables) {
  std::size_t count = 0;
  for (const auto& [name, value] : variables) {
    count += std::ranges::any_of(image.own_variables, [&name = name](auto prefix) { return name.starts_with(prefix); });
  }
  // Two images read ZOO_SERVERS, in different formats.
  const std::string servers = ValueOf(variables, "ZOO_SERVERS");
  if (!servers.empty() && image.name == (servers.find('=') == std::string::npos ? "bitnami" : "official")) ++count;
  return count;
}

// Compose files often carry variables of several images, so variables are the weakest evidence. Only Bitnami's volume
// tells anything: the image declares the other two, so they are always mounted.
Result<ImageLayout> ChooseImage(const Variables& variables, const std::string& root) {
  const std::vector<ImageLayout> images = KnownImages(variables, root);
  if (const std::string name = ValueOf(variables, "ZOO_IMAGE"); !name.empty()) {
    const auto named = std::ranges::find(images, name, &ImageLayout::name);
    if (named == images.end()) return Status::InvalidArgument("ZOO_IMAGE must be official, bitnami or confluent");
    return *named;
  }
  return *std::ranges::max_element(images, {}, [&](const ImageLayout& image) {
    return std::tuple(HasServerData(image), HasMountedConfig(image),
                      image.name == "bitnami" && IsOnVolume(image.data_dir, root), CountOwnVariables(image, variables));
  });
}

// Replaces the file atomically. Only its owner can read it, because it may hold passwords. If the disk is full, it is
// enough that the file has this text already.
Status ReplacePrivateFile(const std::string& path, std::string_view text) {
  std::error_code folder_error;
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), folder_error);
  std::string temporary = path + ".XXXXXX";
  const int file = ::mkostemp(temporary.data(), O_CLOEXEC);
  if (file >= 0) errno = ENOSPC;  // A short write sets no error.
  const bool written = file >= 0 && ::write(file, text.data(), text.size()) == std::ssize(text) && ::fsync(file) == 0 &&
                       ::rename(temporary.c_str(), path.c_str()) == 0;
  const bool disk_is_full = errno == ENOSPC || errno == EDQUOT;
  const std::string reason = folder_error ? folder_error.message() : std::generic_category().message(errno);
  if (file >= 0) ::close(file);
  if (written) return Status::Ok();
  if (file >= 0) ::unlink(temporary.c_str());
  if (disk_is_full) {
    const Result<std::string> stored = env::ReadFileBytes(path);
    if (stored.ok() && *stored == text) return Status::Ok();
  }
  return Status::FailedPrecondition("user " + std::to_string(::geteuid()) + " cannot write " + path + ": " + reason);
}

// Returns the lines for the JAAS file, which it also writes. In Bitnami's image, server 1 restricts the root to the
// users if it starts with an empty data directory. A marker file keeps that decision across a crash.
Result<std::string> ConfigureSasl(const ImageLayout& image, const ImageConfig& config) {
  if (config.jaas.empty()) return std::string();
  const std::string jaas_file = std::filesystem::path(image.config_file).replace_filename("zoo_jaas.conf");
  RETURN_IF_ERROR(ReplacePrivateFile(jaas_file, config.jaas));
  const std::string marker = image.data_dir + "/created-with-auth";
  const bool has_users = !config.sasl_users.empty();
  if (has_users && config.myid == "1" && !HasServerData(image)) RETURN_IF_ERROR(ReplacePrivateFile(marker, ""));
  Result<std::string> lines = ConfigLine("java.security.auth.login.config", jaas_file, "the directory");
  if (!lines.ok() || !has_users || !PathExists(marker)) return lines;
  return *lines + *ConfigLine("initialSaslUsers", config.sasl_users, "");
}

Status WriteZooCfg(const ImageLayout& image, const ImageConfig& config) {
  std::string text = std::string(kGeneratedHeader) + "\n";
  for (const Result<std::string>& lines :
       {ConfigLine("dataDir", image.data_dir, "ZOO_DATA_DIR"),
        image.log_dir.empty() ? std::string() : ConfigLine("dataLogDir", image.log_dir, "ZOO_DATA_LOG_DIR"),
        ConfigureSasl(image, config)}) {
    if (!lines.ok()) return lines.status();
    text += *lines;
  }
  return ReplacePrivateFile(image.config_file, text + config.lines);
}

}  // namespace

Result<std::string> ConfigureFromEnvironment(const std::string& root) {
  const Variables variables = ReadImageVariables();
  ASSIGN_OR_RETURN(const ImageLayout image, ChooseImage(variables, root));
  ASSIGN_OR_RETURN(const ImageConfig config, image.translate(variables));
  const bool mounted = HasMountedConfig(image);
  if (!mounted) RETURN_IF_ERROR(WriteZooCfg(image, config));
  const std::string myid_file = image.data_dir + "/myid";
  if (!config.myid.empty() && (image.overwrites_files || !PathExists(myid_file)))
    RETURN_IF_ERROR(ReplacePrivateFile(myid_file, config.myid + "\n"));
  std::fprintf(stderr, "ZOO_IMAGE=%s: %s %s\n", std::string(image.name).c_str(), image.config_file.c_str(),
               mounted ? "exists, and overrides the variables" : ("keeps the data in " + image.data_dir).c_str());
  return image.config_file;
}

}  // namespace quorate::cli::zookeeper
