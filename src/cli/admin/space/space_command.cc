#include "cli/admin/space/space_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>

#include "base/quantities.h"
#include "cli/admin/space/space_print.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/admin/space/transfer.h"
#include "toolkit/input.h"

namespace quorate::cli::space {
namespace {

Status CreateSpace(const v1::SpaceRequest& request, SpacesClient& spaces) {
  v1::SpaceResponse response;
  RETURN_IF_ERROR(spaces.Write("Create", request, &response));
  return spaces.Print(response.space(), "Space " + request.name() + " created, with " +
                                            response.space().settings().protocol() + " on " +
                                            ReplicaNodeNames(response.space()) + "\n");
}

Status UpdateSpace(const v1::SpaceRequest& request, SpacesClient& spaces) {
  v1::SpaceResponse response;
  RETURN_IF_ERROR(spaces.Write("Update", request, &response));
  return spaces.Print(response.space(), SpaceText(response.space()));
}

Status DescribeSpace(const v1::SpaceRequest& request, SpacesClient& spaces) {
  const Result<v1::SpaceInfo> space = spaces.DescribeAny(request.name());
  return space.ok() ? spaces.Print(*space, SpaceText(*space)) : space.status();
}

Status ListSpaces(SpacesClient& spaces) {
  const Result<v1::ListSpacesResponse> list = spaces.List();
  return list.ok() ? spaces.Print(*list, SpacesTable(*list)) : list.status();
}

Status DeleteSpace(v1::DeleteSpaceRequest request, SpacesClient& spaces) {
  ASSIGN_OR_RETURN(const v1::SpaceInfo space, spaces.Describe(request.name()));
  if (request.confirm().empty()) {
    std::fprintf(stderr,
                 "%s\nThis deletes the space with all its data and users. Type its name: ", SpaceText(space).c_str());
    const std::optional<Result<std::string>> input = ReadStdinLine();
    if (input && input->ok()) request.set_confirm(std::string(Trim(**input)));
    ASSIGN_OR_RETURN(const v1::SpaceInfo current, spaces.Describe(request.name()));
    if (current.id() != space.id())
      return Status::FailedPrecondition("nothing was deleted: another space has that name now");
  }
  v1::SpaceResponse response;
  RETURN_IF_ERROR(spaces.Write("Delete", request, &response));
  if (!spaces.WaitForDeletion(request.name(), space.id())) {  // Wait, so that the next command can reuse the name.
    const char* until =
        request.force() ? "all its nodes were heard, or removed" : "it is saved and its transactions have ended";
    return spaces.Print(response,
                        "Space " + request.name() + " is being deleted. Its name stays taken until " + until + "\n");
  }

  // The leader has saved its snapshot by now, if it could. A forced deletion does not wait for any.
  const Result<v1::BackupParts> kept = ListDeletedSpaces(spaces.client());
  const auto is_of_space = [&space](const v1::BackupPart& part) { return part.space_id() == space.id(); };
  const bool is_kept = !kept.ok() || request.force() || std::ranges::any_of(kept->parts(), is_of_space);
  const char* snapshots = is_kept ? "Its snapshots stay for a day"
                                  : "Its leader's disk was too full for a snapshot. Other nodes may keep one";
  return spaces.Print(v1::SpaceResponse(),
                      "Space " + request.name() + " deleted. " + snapshots + ": quorate space deleted\n");
}

}  // namespace

void AddSpace(CLI::App& app, Action* action) {
  CLI::App& space =
      *app.add_subcommand("space", "Manage spaces (independent keyspaces in one cluster) and their replicas.");
  space.require_subcommand(1);
  const auto request = std::make_shared<v1::SpaceRequest>();
  const auto add_named_command = [&](const char* name, const char* help,
                                     Status (*run)(const v1::SpaceRequest&, SpacesClient&)) -> CLI::App& {
    CLI::App& command =
        AddCommand(space, name, help, action, [request, run](SpacesClient& spaces) { return run(*request, spaces); });
    command.add_option("NAME", *request->mutable_name(), "space name: lowercase letters, digits and dashes")
        ->required();
    return command;
  };
  AddSettingsOptions(add_named_command("create", "Create a space.", CreateSpace), request.get());
  AddCommand(space, "list", "List all spaces with their leader, replicas, size and load.", action, ListSpaces);
  add_named_command("describe", "Show a space, what it holds, and each of its replicas.", DescribeSpace);
  AddSettingsOptions(
      add_named_command("update", "Change a space's replicas, ports or other settings while it is running.",
                        UpdateSpace),
      request.get());

  const auto deletion = std::make_shared<v1::DeleteSpaceRequest>();
  CLI::App& remove =
      AddCommand(space, "delete", "Delete a space. A snapshot of it is kept for a day, if the disks have room.", action,
                 [deletion](SpacesClient& spaces) { return DeleteSpace(*deletion, spaces); });
  remove.add_option("NAME", *deletion->mutable_name(), "space name")->required();
  remove.add_option("--confirm", *deletion->mutable_confirm(), "the space name again, to skip the confirmation prompt");
  remove.add_flag_callback(
      "--force", [deletion] { deletion->set_force(true); }, "delete even if a majority of the replicas is unavailable");
  AddPlacementCommands(space, action);
  AddBackupCommands(space, action);
}

}  // namespace quorate::cli::space
