#include "cli/export/command.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "cli/common/connection_flags.h"
#include "cli/common/rebuild_output.h"
#include "export/export.h"

namespace quorate::cli {
namespace {

struct ExportCommand {
  ExportFormat format;
  const char* name;
  const char* summary;
  const char* target;
  const char* example_target;
  const char* next_step;
};

constexpr ExportCommand kExportCommands[] = {
    {ExportFormat::kEtcd, "etcd", "Write a snapshot that etcd restores.", "FILE", "back.db",
     "Restore the file for each etcd member with `etcdutl snapshot restore`.\n"},
    {ExportFormat::kZooKeeper, "zookeeper", "Write a data directory that ZooKeeper starts from.", "DIR", "back",
     "Copy the folder version-2 into the dataDir of each ZooKeeper server.\n"},
    {ExportFormat::kConsul, "consul", "Write a snapshot that Consul restores.", "FILE", "back.snap",
     "Restore the file into a new Consul cluster with `consul snapshot restore`.\n"},
};

void AddZooKeeperTargetOptions(CLI::App& command, ZooKeeperTarget* target) {
  command.add_option("--jute-maxbuffer", target->buffer_bytes_max, "the jute.maxbuffer that ZooKeeper will start with")
      ->capture_default_str();
  command.add_flag("--extended-types", target->has_extended_types,
                   "confirm that ZooKeeper will start with extendedTypesEnabled, which TTL znodes need");
}

void AddExportCommand(CLI::App& parent, const ExportCommand& info, Action* action) {
  const auto arguments = std::make_shared<ExportArguments>();
  arguments->format = info.format;
  CLI::App* const command = parent.add_subcommand(info.name, info.summary);
  command->add_option(info.target, arguments->target, "where to write; must not exist")
      ->required()
      ->check([](const std::string& target) {
        return target == "-" ? "an export cannot be written to standard output" : "";
      });
  CLI::Option* const backup =
      command->add_option("--from-backup", arguments->backup, "export this backup, or the newest in this folder")
          ->check([](const std::string& path) { return path.empty() ? "it is empty" : ""; });
  AddSourceDirectoriesOption(*command, &arguments->data_directories,
                             "export the data directory of a stopped member; repeat it for a majority of the members")
      ->excludes(backup);
  AddAcceptLossOption(*command, &arguments->accept_loss);
  command->add_flag("--drop-unsupported", arguments->drop_unsupported,
                    "export even if the space has data that the format cannot keep");
  if (info.format == ExportFormat::kZooKeeper) AddZooKeeperTargetOptions(*command, &arguments->zookeeper);
  command
      ->add_option("--bump-revision", arguments->bump,
                   "amount to add to the revision (default: 0, or from the clock if writes may be lost)")
      ->check(CLI::Range(Revision{0}, Revision{1} << 62));
  AddConnectionOptions(*command, &arguments->connection);
  AddDataDirOption(*command, &arguments->connection);

  const std::string example = std::string("  quorate export ") + info.name + " " + info.example_target;
  command->footer(std::string("Exports one revision of one space, and lists what it cannot carry over. The\n"
                              "source is the running cluster, unless a backup or data directories are given.\n"
                              "The export fails if clients are still writing, if the source may be stale, or\n"
                              "if the old server would lack data that users wrote.\n") +
                  info.next_step + "Examples:\n" + example + " --from-data-dir n1 --from-data-dir n2\n" + example +
                  " --from-backup backup.snap --accept-data-loss");
  command->callback([arguments, action] { *action = [arguments] { return RunExport(*arguments); }; });
}

}  // namespace

void AddExport(CLI::App& app, Action* action) {
  CLI::App* const parent = app.add_subcommand("export", "Export data in the format of etcd, ZooKeeper or Consul.");
  parent->require_subcommand(1);
  for (const ExportCommand& info : kExportCommands) AddExportCommand(*parent, info, action);
}

}  // namespace quorate::cli
