// DriversProcess: the program quorate-drivers beside this one, which ends what programs have left prepared in databases
// (docs/guide/transactions.md). It is started again when it has ended, and what it says goes to this process's log.
//
// Made by Drivers in a server, and by `quorate dtx serve`. Thread rule: the reactor's thread. Nothing of this process
// is open in it but standard error, and it does not outlive this process.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/posix/asio_executor.h"

namespace quorate::server {

// Beside this executable, or as PATH has it.
std::string DriversExecutablePath();

class DriversProcess {
 public:
  // `arguments`: behind "quorate-drivers recover".
  DriversProcess(env::AsioExecutor& executor, std::vector<std::string> arguments);
  DriversProcess(const DriversProcess&) = delete;
  DriversProcess& operator=(const DriversProcess&) = delete;
  ~DriversProcess();  // it has ended

  void Stop();  // asks it to end, for good

  // Returns why the program is not running, or an empty string. A restart clears the problem only after the program has
  // run for some seconds, so a crash loop is reported without gaps.
  std::string problem() const;

 private:
  class OutputReader;

  void Start();
  bool Spawn(int output_fd);
  void OnOutputClosed();
  bool HasExited();
  void ScheduleRestart();

  env::AsioExecutor& executor_;
  std::vector<std::string> argv_;
  pid_t pid_ = 0;  // 0: it does not run
  std::uint64_t backoff_ns_;
  std::uint64_t started_ms_ = 0;
  std::string problem_;  // of the last start or exit
  bool stopped_ = false;
  std::unique_ptr<OutputReader> output_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server
