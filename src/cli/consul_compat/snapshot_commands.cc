// Implements `consul snapshot save`, `restore` and `inspect`.
#include <cstdio>
#include <functional>
#include <ranges>
#include <string>
#include <vector>

#include "cli/common/incoming_file.h"
#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "cli/consul_compat/input_file.h"
#include "frontend/consul/input.h"
#include "frontend/consul/routes/archive.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

// Returns the snapshot's metadata as JSON.
Result<std::string> VerifyConsulSnapshot(InputFile& file) {
  frontend::consul::ArchiveReader archive;
  while (!archive.verified()) {
    if (archive.needs_input()) archive.Feed(file.ReadPiece());
    RETURN_IF_ERROR(file.status());
    RETURN_IF_ERROR(archive.Read().status());
  }
  RETURN_IF_ERROR(frontend::consul::Input(archive.meta()).status("failed to decode snapshot metadata: "));
  return archive.meta();
}

int SaveConsulSnapshot(const GoArguments& arguments, const std::string& path) {
  IncomingFile file(path);
  Status written = file.Open();
  if (written.ok()) {
    const auto sink = [&](const net::HttpReply&, const std::string& piece, const std::function<void()>& resume) {
      if (written.ok()) written = file.Append(piece);
      resume();
    };
    const auto reply = CallConsulApi(arguments, {"GET", ConsulApiTarget(arguments, "snapshot"), ""}, {.sink = sink});
    if (!reply.ok()) return FailConsulCommand("Error saving snapshot: " + reply.status().message());
  }
  if (!written.ok()) return FailConsulCommand("Error writing unverified snapshot file: " + written.message());
  InputFile unverified(file.temporary_path());
  const Result<std::string> meta = VerifyConsulSnapshot(unverified);
  if (!meta.ok()) return FailConsulCommand("Error verifying snapshot file: " + meta.status().message());
  written = file.Commit();
  if (!written.ok()) return FailConsulCommand("Error renaming snapshot file: " + written.message());
  PrintLine("Saved and verified snapshot to index " +
            std::to_string(frontend::consul::Input(*meta)["Index"].Unsigned()));
  return 0;
}

int RestoreConsulSnapshot(const GoArguments& arguments, const std::string& path) {
  InputFile file(path);
  if (!file.status().ok()) return FailConsulCommand("Error opening snapshot file: " + file.status().message());
  const auto source = [&file](const net::BodyCallback& send) { send(file.ReadPiece()); };
  const auto reply = CallConsulApi(arguments, {"PUT", ConsulApiTarget(arguments, "snapshot"), ""}, {.source = source});
  if (!reply.ok()) {
    // A refusal has one line for each kind of record that would be lost, with names that come from the file.
    const std::string error =
        "Error restoring snapshot: " + (file.status().ok() ? reply.status() : file.status()).message();
    for (const auto line : std::views::split(error, '\n'))
      std::fprintf(stderr, "%s\n", Printable(std::string_view(line.begin(), line.end())).c_str());
    return 1;
  }
  PrintLine("Restored snapshot");
  return 0;
}

int InspectConsulSnapshot(const GoArguments&, const std::string& path) {
  InputFile file(path);
  if (!file.status().ok()) return FailConsulCommand("Error opening snapshot file: " + file.status().message());
  const Result<std::string> json = VerifyConsulSnapshot(file);
  if (!json.ok()) return FailConsulCommand("Error verifying snapshot: " + json.status().message());
  frontend::consul::Input meta(*json);
  const auto label = [](const std::string& name) { return name + std::string(13 - name.size(), ' '); };
  PrintLine(label("ID") + Printable(meta["ID"].Text()));
  for (const char* name : {"Size", "Index", "Term", "Version"})
    PrintLine(label(name) + std::to_string(meta[name].Unsigned()));
  PrintLine("");
  return 0;
}

auto WithSnapshotPath(int (*run)(const GoArguments&, const std::string& path)) {
  return [run](const GoArguments& arguments) {
    const std::size_t count = arguments.positional.size();
    if (count > 1) return FailConsulCommand("Too many arguments (expected 1, got " + std::to_string(count) + ")");
    return count == 0 ? FailConsulCommand("Missing FILE argument") : run(arguments, arguments.positional[0]);
  };
}

}  // namespace

std::vector<ConsulCommand> SnapshotConsulCommands() {
  const std::vector<GoFlag> flags = WithConsulServerFlags({});
  return {{"snapshot save", "FILE", "Save the state to a file, and verify it.", flags,
           WithSnapshotPath(SaveConsulSnapshot)},
          {"snapshot restore", "FILE", "Replace the state with a snapshot.", flags,
           WithSnapshotPath(RestoreConsulSnapshot)},
          {"snapshot inspect", "FILE", "Verify and describe a snapshot.", {}, WithSnapshotPath(InspectConsulSnapshot)}};
}

}  // namespace quorate::cli::consul
