#include "server/zookeeper/dynamic_config_file.h"

#include <filesystem>
#include <system_error>

#include "base/text.h"
#include "env/posix/asio_executor.h"
#include "env/posix/file_bytes.h"
#include "env/posix/posix_disk.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/directory/sealed_file.h"

namespace quorate::server::zookeeper {
namespace {

std::string FormatDynamicFile(const ServerLines& lines, ServerId own_id, bool removed) {
  std::string text = std::string(removed ? kRemovedServerComment : kRewrittenComment) + "\n";
  for (const auto& [id, line] : lines) {
    text += FormatServerLine(id, line, /*with_role=*/id != own_id || !removed);
    if (id == own_id && line.secure_client.port != 0)
      text.append(line.client.port == 0 ? ";;" : ";").append(line.secure_client.ToString());
    text += '\n';
  }
  return text;
}

// Follows a symbolic link, and keeps the file's permissions.
Status ReplaceConfigFile(const std::string& name, const std::string& text) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::canonical(name, error);
  if (error) return Status::NotFound(error.message());
  const std::filesystem::perms permissions = std::filesystem::status(path, error).permissions();
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const auto folder, env::PosixDisk::Open(path.parent_path(), executor));
  RETURN_IF_ERROR(WriteWhole(*folder, path.filename(), text));
  if (!error) std::filesystem::permissions(path, permissions, error);
  return Status::Ok();
}

}  // namespace

Status DynamicConfigFile::Replace(ServerLines lines, bool removed) {
  const ServerId own_id = settings_.myid.value_or(1);
  if (!lines.contains(own_id) || !settings_.servers.contains(own_id)) return Status::Ok();
  const bool observer = lines.at(own_id).observer && !removed;
  lines[own_id] = settings_.servers.at(own_id);
  lines[own_id].observer = observer;
  std::string text = FormatDynamicFile(lines, own_id, removed);
  if (text == text_) return Status::Ok();

  ASSIGN_OR_RETURN(std::string bytes, env::ReadFileBytes(settings_.dynamic_file));
  ASSIGN_OR_RETURN(const std::string stored, NormalizeText(std::move(bytes), settings_.dynamic_file));
  Properties properties;
  ParseJavaProperties(stored, "", &properties);
  const ServerLines stored_lines = TakeServerLines(properties);
  if (FormatDynamicFile(stored_lines, own_id, stored.starts_with(kRemovedServerComment)) != text) {
    if (FormatDynamicFile(stored_lines, own_id, false) != FormatDynamicFile(settings_.servers, own_id, false))
      return Status::FailedPrecondition("it was edited, and the edit takes effect at the next start");
    RETURN_IF_ERROR(ReplaceConfigFile(settings_.dynamic_file, text));
    settings_.rewritten = true;
  }
  settings_.removed = removed;
  settings_.servers = std::move(lines);
  text_ = std::move(text);
  return Status::Ok();
}

}  // namespace quorate::server::zookeeper
