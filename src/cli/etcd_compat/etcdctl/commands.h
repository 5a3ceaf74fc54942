// What etcdctl's commands do, for the table in etcdctl_main.cc; those about keys are in kv.h. Thread rule: one thread;
// each returns the exit status.
#pragma once

#include "cli/etcd_compat/etcdctl/program.h"

namespace quorate::cli::etcdctl {

// leases.cc
int GrantLease(Call& call);
int RevokeLease(Call& call);
int ShowLeaseTimeToLive(Call& call);
int KeepLeaseAlive(Call& call);
int ListLeases(Call& call);

// members.cc
int ListMembers(Call& call);
int AddMember(Call& call);
int RemoveMember(Call& call);
int UpdateMember(Call& call);
int PromoteMember(Call& call);
int MoveLeader(Call& call);

// endpoints.cc: each endpoint is asked for itself
int ShowEndpointHealth(Call& call);
int ShowEndpointStatus(Call& call);
int ShowEndpointHashKv(Call& call);
int Defragment(Call& call);

// users.cc
int ListAlarms(Call& call);
int DisarmAlarms(Call& call);
int EnableUsers(Call& call);
int DisableUsers(Call& call);
int ShowAuthStatus(Call& call);
int AddUser(Call& call);
int DeleteUser(Call& call);
int GetUser(Call& call);
int ListUsers(Call& call);
int SetPassword(Call& call);
int GrantRole(Call& call);
int RevokeRole(Call& call);
int AddRole(Call& call);
int DeleteRole(Call& call);
int GetRole(Call& call);
int ListRoles(Call& call);
int GrantPermission(Call& call);
int RevokePermission(Call& call);

// others.cc
int LockCommand(Call& call);
int StandForElection(Call& call);
int MakeMirror(Call& call);
int CheckPerfCommand(Call& call);
int CheckDataScaleCommand(Call& call);

// snapshots.cc
int SaveSnapshot(Call& call);
int ShowSnapshotStatus(Call& call);
int RestoreSnapshot(Call& call);
int DefragmentDirectory(Call& call);
int RefuseBackup(Call& call);

}  // namespace quorate::cli::etcdctl
