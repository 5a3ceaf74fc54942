// AllKinds lists every kind of command, grouped into families with one directory each. CommandBody and the encoding,
// admission rules and execution of commands are all derived from this list.
//
// To add a kind of command, edit these files in its family's directory:
// 1. types.h: define the body and the response.
// 2. commands.h: add a Kind (coord/command_kind.h) with a number that was never used, list the fields in encoding order
//    (coord/fields.h), and declare an Execute overload. Unless the kind is released together with others, it needs a
//    new feature level (see kFeatureLevelMax).
// 3. commands.cc: define Execute (coord/execution.h). If the command reads or writes keys, define AddKeyAccesses
//    (coord/plan.h). If an exceeded quota must refuse it, define AddsBytes. If it reads values, which may not be in
//    memory, define MayReadValues, ReadBytes and Need. If its work can grow with the state, define MayBeLong, and call
//    SlicedTask::CountWork in its loops.
//
// Tests then fail until command_testing.h generates the new kind and command_test.cc has its golden bytes. The
// simulator's independent model (sim/checkers/model.h) does not compile until it handles the kind.
//
// To add a family, create such a directory, include its commands.h here, and add its kinds to AllKinds.
#pragma once

#include "coord/auth/commands.h"
#include "coord/cluster/commands.h"
#include "coord/consul/commands.h"
#include "coord/kv/commands.h"
#include "coord/lock/commands.h"
#include "coord/session/commands.h"
#include "coord/space/commands.h"
#include "coord/txn/commands.h"
#include "coord/znode/commands.h"

namespace quorate::coord {

using AllKinds = decltype(KvKinds() + SessionKinds() + ClusterKinds() + AuthKinds() + LockKinds() + ZnodeKinds() +
                          SpaceKinds() + ConsulKinds() + TransactionKinds());

}  // namespace quorate::coord
