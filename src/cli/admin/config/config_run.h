// Runs the subcommands of `quorate config`. They block, and return the exit status.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "cli/common/data_port.h"

namespace quorate::cli {

struct ConfigArguments : DataPortArguments {
  std::string folder;
  std::string expected_digest;
  bool yes = false, prune = false, allow_empty = false, in_parts = false, list = false, diff = false;
  bool include_ignored = false, allow_broken_json = false;
};

// The port that the arguments select.
struct ConfigStore {
  std::unique_ptr<client::EtcdClient> client;  // May be null for znodes and Consul's keys.
  std::unique_ptr<undo::DataModel> model;
  std::string space_id;     // For etcd's keys, it also names the history.
  std::string description;  // Names the cluster and the space.
};
Result<ConfigStore> OpenConfigStore(const ConfigArguments& arguments);

// Returns true if `before` is a JSON object or array, and `after` is not valid JSON.
bool BreaksJson(std::string_view before, std::string_view after);

int PullConfig(const ConfigArguments& arguments);
int DiffConfig(const ConfigArguments& arguments);
int ApplyConfig(const ConfigArguments& arguments);
int EditConfig(const ConfigArguments& arguments);

}  // namespace quorate::cli
