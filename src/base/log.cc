#include "base/log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "base/json_string.h"
#include "base/log_setup.h"
#include "base/log_sinks.h"

namespace quorate {
namespace {

// The text of a line as a JSON string.
class JsonText final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm& /*time*/, spdlog::memory_buf_t& out) override {
    const std::string text = JsonString({message.payload.data(), message.payload.size()}, JsonEscaping::kGo);
    out.append(text.data(), text.data() + text.size());
  }
  std::unique_ptr<spdlog::custom_flag_formatter> clone() const override { return std::make_unique<JsonText>(); }
};

// The level as etcd names it.
class ZapLevel final : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm& /*time*/, spdlog::memory_buf_t& out) override {
    const std::string_view name = message.level == spdlog::level::debug  ? "debug"
                                  : message.level == spdlog::level::info ? "info"
                                  : message.level == spdlog::level::warn ? "warn"
                                                                         : "error";
    out.append(name.data(), name.data() + name.size());
  }
  std::unique_ptr<spdlog::custom_flag_formatter> clone() const override { return std::make_unique<ZapLevel>(); }
};

std::unique_ptr<spdlog::formatter> LineFormat(bool json) {
  auto format = std::make_unique<spdlog::pattern_formatter>(spdlog::pattern_time_type::utc);
  if (!json) {
    format->set_pattern("%Y-%m-%dT%H:%M:%S.%eZ %L %v");
  } else {
    format->add_flag<ZapLevel>('@').add_flag<JsonText>('*');
    format->set_pattern(R"({"level":"%@","ts":"%Y-%m-%dT%H:%M:%S.%fZ","msg":%*})");
  }
  return format;
}

// It is never destroyed, because the BackgroundWriter may be stuck in it while the process exits.
spdlog::logger& Logger() {
  static spdlog::logger* const logger = [] {
    auto* made = new spdlog::logger("quorate", std::make_shared<spdlog::sinks::stderr_sink_mt>());
    made->set_formatter(LineFormat(false));
    return made;
  }();
  return *logger;
}

std::atomic<LogLevel> current_log_level = LogLevel::kInfo;
std::atomic<BackgroundWriter*> background_writer = nullptr;  // Only a process that calls SetUpLog has one.
// The last list is never freed, because the process may crash while it exits.
std::atomic<const std::vector<LogDescriptor>*> log_descriptors = nullptr;

void StartBackgroundWriter() {
  if (background_writer != nullptr) return;
  background_writer = new BackgroundWriter(
      [](std::size_t lines) { Logger().warn("{} log lines were dropped, because the output was blocked", lines); });
  std::atexit(FlushLog);
}

spdlog::level::level_enum ToSpdlog(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarn:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

Result<LogOutput> OpenOutput(const std::string& output, const LogSetup& setup) {
  // Not as files: what systemd connects cannot be opened by its name.
  if (output == "stderr" || output == "/dev/stderr")
    return LogOutput{std::make_shared<spdlog::sinks::stderr_sink_mt>(), STDERR_FILENO};
  if (output == "stdout" || output == "/dev/stdout")
    return LogOutput{std::make_shared<spdlog::sinks::stdout_sink_mt>(), STDOUT_FILENO};
  return output == kJournalOutput ? OpenJournal(setup.journal_socket) : OpenLogFile(output, setup.rotation);
}

}  // namespace

Status SetUpLog(const LogSetup& setup) {
  std::vector<spdlog::sink_ptr> sinks;
  std::vector<LogDescriptor> descriptors;
  const LogDescriptor::Format format = setup.json ? LogDescriptor::kJson : LogDescriptor::kText;
  for (const std::string& name : setup.outputs) {
    ASSIGN_OR_RETURN(LogOutput output, OpenOutput(name, setup));
    sinks.push_back(std::move(output.sink));
    descriptors.push_back({output.fd, name == kJournalOutput ? LogDescriptor::kJournal : format});
  }

  FlushLog();
  delete log_descriptors.exchange(new std::vector(std::move(descriptors)));
  Logger().sinks() = std::move(sinks);
  Logger().set_formatter(LineFormat(setup.json));
  Logger().flush_on(spdlog::level::trace);  // standard output may be a pipe
  SetLogLevel(setup.level);
  StartBackgroundWriter();
  return Status::Ok();
}

std::span<const LogDescriptor> LogDescriptors() {
  const std::vector<LogDescriptor>* const descriptors = log_descriptors;
  if (descriptors == nullptr) return {};
  return *descriptors;
}

void FlushLog() {
  if (BackgroundWriter* writer = background_writer) writer->Drain(std::chrono::seconds(2));
}

LogLevel CurrentLogLevel() {
  return current_log_level;
}

void SetLogLevel(LogLevel level) {
  current_log_level = level;
  Logger().set_level(ToSpdlog(level));
}
void LogLine(LogLevel level, std::string_view text) {
  if (!Logger().should_log(ToSpdlog(level))) return;
  auto write = [time = spdlog::log_clock::now(), level, line = std::string(text)] {
    Logger().log(time, {}, ToSpdlog(level), line);
  };
  if (BackgroundWriter* writer = background_writer) {
    writer->Write(std::move(write));
  } else {
    write();
  }
}

}  // namespace quorate
