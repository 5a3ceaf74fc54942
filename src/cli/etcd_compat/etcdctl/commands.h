// Declares the handlers of the commands in etcdctl_main.cc that are not in etcd_commands/command.h. Each handler
// blocks, prints its result and returns the exit status. Not thread-safe.
#pragma once

#include "cli/etcd_compat/etcdctl/program.h"

namespace quorate::cli::etcdctl {

// members.cc
int ListMembers(Invocation& call);
int AddMember(Invocation& call);
int RemoveMember(Invocation& call);
int UpdateMember(Invocation& call);
int PromoteMember(Invocation& call);
int MoveLeader(Invocation& call);

// delegated_commands.cc
int LockCommand(Invocation& call);
int ElectCommand(Invocation& call);
int MakeMirror(Invocation& call);
int CheckPerfCommand(Invocation& call);
int CheckDataScaleCommand(Invocation& call);

// snapshots.cc
int SaveSnapshot(Invocation& call);
int ShowSnapshotStatus(Invocation& call);
int ShowFileHashKv(Invocation& call);
int RestoreSnapshot(Invocation& call);
int DefragmentDirectory(Invocation& call);
int RefuseBackup(Invocation& call);

}  // namespace quorate::cli::etcdctl
