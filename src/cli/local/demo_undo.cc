// The demo's scenario for a deleted prefix. It runs the real commands.
#include <absl/strings/str_join.h>

#include <cstdio>

#include "cli/common/action.h"
#include "cli/common/subprocess.h"
#include "cli/local/demo.h"

namespace quorate::cli::demo {
namespace {

Status RunCommand(Demo& demo, std::vector<std::string> words) {
  Narrate("$ quorate " + absl::StrJoin(words, " "));
  std::fflush(stdout);
  const client::Endpoint node = demo.cluster().EndpointAt(demo.cluster().nodes()[0].etcd_port);
  // The user's variables may name another space, user or certificate.
  words.insert(words.begin(), {"env", "-i", SelfPath()});
  words.insert(words.end(), {"--endpoints", node.ToString(), "--timeout", "20s"});
  Subprocess command(words, std::vector<std::string>());
  if (!command.error().empty()) return Status::Internal(command.error());
  command.WaitForEnd();
  return command.ExitStatus() == 0 ? Status::Ok() : Status::Internal("the command has failed");
}

}  // namespace

Status ShowUndo(Demo& demo) {
  RETURN_IF_ERROR(demo.UseCluster());
  const std::unique_ptr<client::EtcdClient> client = demo.Connect(0);
  Narrate("An application keeps two settings below /app/. Somebody deletes them by mistake.");
  RETURN_IF_ERROR(PutKey(*client, "/app/database", "db1"));
  RETURN_IF_ERROR(PutKey(*client, "/app/workers", "4"));
  ASSIGN_OR_RETURN(const mvccpb::KeyValue before, GetKey(*client, "/app/workers"));
  RETURN_IF_ERROR(RunCommand(demo, {"del", "/app/", "--prefix"}));
  Narrate("A colleague sets /app/workers to 8. Then you look for the cause, and take the deletion back.");
  RETURN_IF_ERROR(PutKey(*client, "/app/workers", "8"));
  RETURN_IF_ERROR(RunCommand(demo, {"history", "/app/", "--prefix"}));
  RETURN_IF_ERROR(
      RunCommand(demo, {"undo", "/app/", "--prefix", "--to-revision", std::to_string(before.mod_revision()), "--yes"}));
  ASSIGN_OR_RETURN(const mvccpb::KeyValue database, GetKey(*client, "/app/database"));
  ASSIGN_OR_RETURN(const mvccpb::KeyValue workers, GetKey(*client, "/app/workers"));
  return Confirm(database.value() == "db1" && workers.value() == "8",
                 "The deleted key is back, and the colleague's newer value has stayed.");
}

}  // namespace quorate::cli::demo
