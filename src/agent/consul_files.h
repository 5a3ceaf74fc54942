// ConsulFiles keeps the entries that programs have registered in the files where Consul keeps them, so that either
// program can follow the other on a host (docs/dev/disk-format.md). The methods block. Not thread-safe.
//
// A change reaches the files before it reaches the agent's journal. They are therefore never older than the journal,
// and they win at a start. The exception is a journal that was written without them, after Consul had stopped.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "agent/agent_state.h"
#include "frontend/consul/input.h"

namespace quorate::cli::consul {

// Consul writes to this file of its data directory at each start.
inline constexpr char kConsulGossipFile[] = "serf/local.snapshot";

// Returns true if Consul has used `consul_dir` more recently than an agent has used `agent_dir`.
bool ConsulRanLast(const std::string& consul_dir, const std::string& agent_dir);

class ConsulFiles final : public StateMirror {
 public:
  struct Options {
    std::string directory, node;
    bool consul_ran_last = false;
    std::set<EntryKey> configured_services;
  };

  ConsulFiles(Options options, env::Executor& executor) : options_(std::move(options)), executor_(executor) {}

  // If the directory is read-only, or Consul still runs there, the files are read but never written.
  Status Load(AgentState& state) override;
  Status Save(const AgentState& state, const std::set<EntryKey>& keys) override;
  void SaveReport(const EntryKey& key, const LocalEntry* entry) override;

 private:
  struct StoredFile {
    std::string path;  // Relative to the directory. Versions of Consul differ in how they name a file.
    std::string text;  // What Render returns for the entry that the file holds.
  };
  using Entries = std::map<EntryKey, LocalEntry>;

  Status ReadEntries(const char* folder, const AgentState& state, Entries* entries);
  Status ReadReports(AgentState& state);
  void ReplaceEntries(Entries entries, AgentState& state);
  Status TakeNodeId(AgentState& state) const;
  std::string Render(const EntryKey& key, const LocalEntry& entry) const;
  Status ReplaceFile(const std::string& old_path, const std::string& path, const std::string& text, bool syncs);
  void GiveToOwner(const std::string& path) const;

  const Options options_;
  env::Executor& executor_;
  std::unique_ptr<env::Disk> disk_;
  std::map<EntryKey, StoredFile> files_;
  std::map<EntryKey, std::string> report_paths_;
  std::set<std::string> unsynced_folders_;
  bool has_damaged_file_ = false;
};

}  // namespace quorate::cli::consul
