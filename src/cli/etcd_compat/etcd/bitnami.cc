#include "cli/etcd_compat/etcd/bitnami.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/ascii.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "node/process/ignored_setting.h"

namespace quorate::cli {
namespace {

constexpr std::string_view kEtcdPrefix = "ETCD_";
constexpr std::string_view kFileSuffix = "_FILE";
constexpr char kBitnamiConfigFile[] = "/opt/bitnami/etcd/conf/etcd.yaml";

bool IsBitnamiYes(const std::string& value) {
  const std::string word = absl::AsciiStrToLower(value);
  return word == "yes" || word == "true" || word == "1";
}

bool IsEtcdVariable(std::string_view name) {
  if (!name.starts_with(kEtcdPrefix)) return false;
  std::string flag = absl::AsciiStrToLower(std::string(name.substr(kEtcdPrefix.size())));
  std::ranges::replace(flag, '_', '-');
  return FindEtcdOption(flag) != nullptr;
}

// Returns what to do instead of a variable that only Bitnami's scripts act on, or nullopt for any other variable.
std::optional<std::string> AdviceForBitnamiVariable(const std::string& name, const std::string& value) {
  // The scripts read NAME from the file that NAME_FILE names.
  const bool names_file = name.ends_with(kFileSuffix) && !IsEtcdVariable(name);
  const std::string setting = names_file ? name.substr(0, name.size() - kFileSuffix.size()) : name;

  if (setting == "ETCD_ROOT_PASSWORD") {
    return "no password would be required. Remove it. Unless the data already has its users, run `etcdctl user add "
           "root` and `etcdctl auth enable` before you publish the port";
  }
  const bool restores = setting == "ETCD_START_FROM_SNAPSHOT" || setting == "ETCD_DISASTER_RECOVERY";
  if (restores && (names_file || IsBitnamiYes(value)))
    return "no snapshot would be restored. Remove it, and restore with `etcdutl snapshot restore`";
  if (name.starts_with("ETCD_CFG_")) return "it would have no effect. Use etcd's own variable for that setting";
  if (names_file && IsEtcdVariable(setting)) return "the file would not be read. Set " + setting + " itself";
  return std::nullopt;
}

bool IsInside(const std::filesystem::path& path, const std::filesystem::path& folder) {
  std::error_code ignored;
  const std::string inner = std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  return (inner + "/").starts_with(std::filesystem::weakly_canonical(folder, ignored).string() + "/");
}

}  // namespace

Status RefuseBitnamiConventions(const std::map<std::string, std::string>& variables, const EtcdSettings& settings) {
  if (variables.contains("ETCD_VOLUME_DIR")) return Status::Ok();  // Bitnami's scripts export it.

  std::vector<server::IgnoredSetting> ignored;
  for (const auto& [name, value] : variables) {
    if (const std::optional<std::string> advice = AdviceForBitnamiVariable(name, value))
      server::AddUnlessAccepted({name, *advice}, &ignored);
  }
  std::error_code error;
  if (!settings.from_file && std::filesystem::exists(kBitnamiConfigFile, error))
    server::AddUnlessAccepted({kBitnamiConfigFile, "it would not be read. Name it in ETCD_CONFIG_FILE"}, &ignored);

  // The scripts override ETCD_DATA_DIR, so the real data is on the volume whatever that variable says.
  const auto root = variables.find("BITNAMI_VOLUME_DIR");
  const std::string volume = (root == variables.end() ? "/bitnami" : root->second) + "/etcd";
  const std::string data_dir = volume + "/data";
  const bool is_for_bitnami = variables.contains("ALLOW_NONE_AUTHENTICATION") || !ignored.empty();
  const bool misses_data = std::filesystem::exists(data_dir, error) && !IsInside(settings.DataDir(), data_dir);
  const bool misses_volume = std::filesystem::exists(volume, error) ? !IsInside(settings.DataDir(), volume)
                                                                    : is_for_bitnami && !settings.Has("data-dir");
  if (!settings.HasData() && (misses_data || misses_volume)) {
    const std::string advice = "the member would start empty in " + settings.DataDir() +
                               ", outside that volume. Set ETCD_DATA_DIR=" + data_dir +
                               ", and the image's defaults ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 and "
                               "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379 unless you have your own";
    server::AddUnlessAccepted({volume, advice}, &ignored);
  }
  if (ignored.empty()) return Status::Ok();

  std::string message = "these are conventions of Bitnami's image, whose scripts do not run here. ";
  if (variables.contains("ALLOW_NONE_AUTHENTICATION")) message += "ALLOW_NONE_AUTHENTICATION is one of its variables. ";
  for (const server::IgnoredSetting& setting : ignored) message += setting.name + ": " + setting.consequence + ". ";
  return Status::FailedPrecondition(message + "To start regardless, list those names in " +
                                    server::kAcceptIgnoredVariable);
}

}  // namespace quorate::cli
