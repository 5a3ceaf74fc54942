// Declares the handlers for the command tables in etcdctl_main.cc, except for the key commands, which are in kv.h. Each
// handler blocks, prints its result and returns the exit status. Not thread-safe.
#pragma once

#include "cli/etcd_compat/etcdctl/program.h"

namespace quorate::cli::etcdctl {

// leases.cc
int GrantLease(Invocation& call);
int RevokeLease(Invocation& call);
int ShowLeaseTimeToLive(Invocation& call);
int KeepLeaseAlive(Invocation& call);
int ListLeases(Invocation& call);

// members.cc
int ListMembers(Invocation& call);
int AddMember(Invocation& call);
int RemoveMember(Invocation& call);
int UpdateMember(Invocation& call);
int PromoteMember(Invocation& call);
int MoveLeader(Invocation& call);

// endpoints.cc. These query each endpoint separately.
int ShowEndpointHealth(Invocation& call);
int ShowEndpointStatus(Invocation& call);
int ShowEndpointHashKv(Invocation& call);
int Defragment(Invocation& call);

// users.cc
int ListAlarms(Invocation& call);
int DisarmAlarms(Invocation& call);
int RunAuthEnable(Invocation& call);
int RunAuthDisable(Invocation& call);
int ShowAuthStatus(Invocation& call);
int AddUser(Invocation& call);
int DeleteUser(Invocation& call);
int GetUser(Invocation& call);
int ListUsers(Invocation& call);
int SetPassword(Invocation& call);
int GrantRole(Invocation& call);
int RevokeRole(Invocation& call);
int AddRole(Invocation& call);
int DeleteRole(Invocation& call);
int GetRole(Invocation& call);
int ListRoles(Invocation& call);
int GrantPermission(Invocation& call);
int RevokePermission(Invocation& call);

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
