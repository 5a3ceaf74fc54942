#include "sql/service/drivers_service.h"

#include <sys/stat.h>

#include <filesystem>
#include <string>
#include <utility>

namespace quorate::server {

Status DriversService::Start(const ServeConfig& config, env::AsioExecutor& executor) {
  const std::string path = std::filesystem::absolute(config.data_dir) / "drivers.sock";
  const std::string url = std::string(env::kSocketFileScheme) + path;
  listener_ = std::make_unique<net::Listener>(reactor_, net::ServerLimits(), this, nullptr);
  const Result<std::uint16_t> bound = listener_->Bind(url, 0);
  if (!bound.ok()) return {bound.status().code(), "--databases: " + bound.status().message()};
  chmod(path.c_str(), S_IRUSR | S_IWUSR);
  listener_->Accept();
  process_ = std::make_unique<DriversProcess>(
      executor, std::vector<std::string>{"--databases", config.databases, "--endpoints", url, "--name", config.name});
  return Status::Ok();
}

void DriversService::Stop() {
  if (process_) process_->Stop();
}

}  // namespace quorate::server
