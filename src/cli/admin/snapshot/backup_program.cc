#include "cli/admin/snapshot/backup_program.h"

#include <csignal>
#include <filesystem>
#include <string_view>

#include "cli/common/subprocess.h"
#include "client/retry.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

constexpr std::chrono::seconds kProgramStopGrace(5);

// Replaces in one pass, so that a path that contains a placeholder stays as it is.
std::string ExpandPlaceholders(std::string_view word, const std::string& file) {
  constexpr std::string_view kFile = "{file}", kName = "{name}";
  std::string expanded;
  while (!word.empty()) {
    if (word.starts_with(kFile)) {
      expanded += file;
      word.remove_prefix(kFile.size());
    } else if (word.starts_with(kName)) {
      expanded += std::filesystem::path(file).filename();
      word.remove_prefix(kName.size());
    } else {
      expanded += word.front();
      word.remove_prefix(1);
    }
  }
  return expanded;
}

// Returns false if the time passes, or another interrupt arrives, before the process ends.
bool AwaitExit(Subprocess& process, std::chrono::seconds timeout, int earlier_interrupts) {
  const auto is_interrupted = [earlier_interrupts] { return Interruptions() != earlier_interrupts; };
  client::Retry retry({.pause = std::chrono::milliseconds(20), .timeout = timeout, .stop = is_interrupted});
  return retry.Until([&process] { return static_cast<bool>(process.Ended()); });
}

}  // namespace

Status RunBackupProgram(std::vector<std::string> program, const std::string& file, std::chrono::seconds timeout) {
  // An absolute path cannot be mistaken for a flag, or for one of rclone's remotes.
  for (std::string& word : program) word = ExpandPlaceholders(word, std::filesystem::absolute(file));
  Subprocess process(program, Subprocess::Background{.input_file = file});
  if (!process.error().empty()) return Status::FailedPrecondition("cannot run " + process.error());
  if (AwaitExit(process, timeout, 0)) {
    if (process.ExitStatus() == 0) return Status::Ok();
    return Status::FailedPrecondition(program.front() + " exited with status " + std::to_string(process.ExitStatus()));
  }
  process.SignalGroup(SIGTERM);
  AwaitExit(process, kProgramStopGrace, Interruptions());
  process.SignalGroup(SIGKILL);
  process.WaitForEnd();
  if (Interrupted() != 0) return {StatusCode::kCancelled, program.front() + " was interrupted"};
  return Status::FailedPrecondition(program.front() + " was stopped after " + std::to_string(timeout.count()) +
                                    " s (--program-timeout)");
}

}  // namespace quorate::cli
