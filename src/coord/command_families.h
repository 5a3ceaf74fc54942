// The families of commands: the one list of them. CommandBody, the encoding, the rules and the execution of commands
// are all composed from it.
//
// How to add a kind of command: all of it is in its family's folder.
//  1. types.h: its body, and what it answers.
//  2. commands.h: its row in the family's table (coord/command_kind.h) with a number that was never used; its fields,
//  in the
//     order in which they are written (coord/fields.h); an Execute. It needs a feature level of its own, unless it
//     comes with others: kFeatureLevelMax and what stands there.
//  3. commands.cc: Execute (coord/execution.h), and AddTouches if it reads or writes keys (coord/plan.h), AddsBytes if
//     an exceeded quota is to refuse it, MayReadValues, ReadBytes and Need if it reads values, which may not be in
//     memory.
// Then tests fail until command_testing.h draws it and command_test.cc has its golden bytes, and the simulator's model
// (sim/checkers/model.h), which judges by itself, does not compile without it.
//
// A family more is a folder like these, and a line in each of the two lists here.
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
