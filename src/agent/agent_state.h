// AgentState stores the services and checks that the agent owns, and the identity of its node. Not thread-safe.
//
// DIR/agent.json holds a snapshot, and DIR/agent.journal the changes since then (docs/dev/disk-format.md). Only
// their owner may read them. A change is appended to the journal before a snapshot includes it, so replaying the whole
// journal over a newer snapshot changes nothing.
//
// The updates of TTL checks go to DIR/agent.reports, which is never synced. A slow disk would otherwise delay the
// agent's heartbeats, and fail the host.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "coord/consul/records.h"
#include "env/disk.h"
#include "env/executor.h"

namespace quorate::cli::consul {

// Identifies a service or check. Services sort first, which is the order in which they must reach the catalog.
struct EntryKey {
  static EntryKey OfService(std::string_view id) { return {false, coord::consul::Lower(id)}; }
  static EntryKey OfCheck(std::string_view id) { return {true, coord::consul::Lower(id)}; }
  friend auto operator<=>(const EntryKey&, const EntryKey&) = default;

  bool is_check = false;
  std::string id;
};

// An ACL token to send to the servers. nullopt selects the agent's own token, and an empty string is anonymous.
using EntryToken = std::optional<std::string>;

// The last update of a TTL check.
struct TtlReport {
  std::string status, output;
  std::int64_t expires_ns = 0;  // Wall-clock time.
  EntryToken client = {};       // Set until the servers have accepted the update.
};

struct LocalEntry {
  coord::consul::Service service = {};  // The entry's key tells which of the two records is set.
  coord::consul::Check check = {};
  EntryToken token = {};
  bool from_file = false;
  bool foreign = false;  // The check was adopted from the catalog without a definition. The agent never runs it.
  bool removed = false;  // The entry was deregistered here, but is still in the catalog.
  EntryToken removal_token = {};
  std::string file = {};  // For error messages. Not stored.
  std::optional<TtlReport> report = {};
};

class AgentState;

// A second place for the entries, which another program may have changed while the agent did not run.
class StateMirror {
 public:
  virtual ~StateMirror() = default;
  virtual Status Load(AgentState& state) = 0;  // Makes the two agree, and sets Header::mirrored.
  virtual Status Save(const AgentState& state, const std::set<EntryKey>& keys) = 0;  // Blocks until it is durable.
  virtual void SaveReport(const EntryKey& key, const LocalEntry* entry) = 0;         // `entry` may be null.
};

class AgentState {
 public:
  struct Header {
    std::string node, node_id, address;  // As last registered.
    bool adopting = false;               // The node's entries in the catalog have yet to become local entries.
    bool acls_disabled = false;          // As last reported by a server.
    bool outdated = false;               // While adopting, the catalog also wins where the entries differ.
    bool mirrored = false;               // The mirror has received every change.
    friend bool operator==(const Header&, const Header&) = default;
  };

  // Loads the state, and locks the directory against other agents. Call it once. `mirror` may be null.
  Status Open(const std::string& directory, env::Executor& executor, StateMirror* mirror = nullptr);
  // Blocks until all changes are durable. The amortized cost is proportional to the size of the changes.
  Status Save();
  // Like Save, but if the disk is full, leaves the changes to a later Save. Use it only for changes that the next start
  // would make again. It still fails if the node's identity is not durable.
  Status SaveUnlessDiskIsFull();

  bool is_new() const { return is_new_; }  // True if the directory held no state.
  const std::map<EntryKey, LocalEntry>& entries() const { return entries_; }
  const LocalEntry* Find(const EntryKey& key) const;
  const LocalEntry* FindLive(const EntryKey& key) const;  // Skips a removed entry.
  std::vector<EntryKey> ChecksOf(const EntryKey& service) const;
  void Put(const EntryKey& key, LocalEntry entry);
  void Erase(const EntryKey& key);
  void SetReport(const EntryKey& key, std::optional<TtlReport> report);  // REQUIRES: the entry exists.
  void SaveReports();  // Lets the reports survive a crash of the process, unless the disk is full. Save calls it too.

  Header header;

 private:
  Status Load();
  void OpenReports();
  Status LoadObject(std::string_view text);
  Result<std::string> ReadFile(const char* name);
  std::string Encode(const std::set<EntryKey>& keys) const;
  Status WriteSnapshot();
  Status CompactJournal();  // REQUIRES: the snapshot and the journal hold all changes.

  std::unique_ptr<env::Disk> disk_;
  StateMirror* mirror_ = nullptr;
  std::unique_ptr<env::File> journal_, reports_;
  std::uint64_t journal_bytes_ = 0, snapshot_bytes_ = 0, reports_bytes_ = 0;
  bool is_new_ = false;
  bool has_journal_ = false;  // True if the loaded snapshot is of a format that has a journal.
  Header saved_header_;
  std::map<EntryKey, LocalEntry> entries_;
  std::set<std::pair<EntryKey, EntryKey>> checks_by_service_;
  std::set<EntryKey> unsaved_, unsaved_reports_;
};

}  // namespace quorate::cli::consul
