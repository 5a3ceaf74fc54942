#include "sql/drivers/space_recoveries.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <thread>
#include <utility>

#include "base/log.h"
#include "client/retry.h"
#include "quorate/spaces.pb.h"
#include "txn/sql/ledger.h"

namespace quorate::drivers {
namespace {

constexpr std::chrono::seconds kSpaceListInterval(5);

client::EtcdClient ClientOfSpace(client::StoreAccess store, const std::string& space) {
  for (client::Endpoint& endpoint : store.endpoints) endpoint.space = space;
  return client::EtcdClient(store.endpoints, store.options);
}

// Returns an empty string if the space has no ledger.
Result<std::string> ReadLedgerId(const client::StoreAccess& store, const std::string& space) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(txn::kLedgerPrefix) + "service");
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse read, ClientOfSpace(store, space).Range(request));
  if (read.kvs().empty()) return std::string();
  return txn::ParseIdentity({{request.key(), read.kvs(0).value(), 0, 0}}).value_or(txn::LedgerIdentity()).service;
}

class SpaceRecoveries {
 public:
  SpaceRecoveries(const client::StoreAccess& store, const RecoverSpace& recover) : store_(store), recover_(recover) {}
  ~SpaceRecoveries() { KeepOnly({}); }

  Status Update(const OnLedgers& on_ledgers) {
    v1::ListSpacesResponse list;
    RETURN_IF_ERROR(
        ClientOfSpace(store_, {})
            .Invoke("/quorate.v1.Spaces/List", v1::ListSpacesRequest(), &list, client::EtcdClient::Effect::kRead));
    std::multimap<std::int64_t, const v1::SpaceInfo*> by_age;
    std::set<std::uint64_t> ids;
    for (const v1::SpaceInfo& info : list.spaces()) {
      if (info.state() == "restoring" || info.state() == "deleting") continue;
      by_age.emplace(info.created_unix_ms(), &info);
      ids.insert(info.id());
    }
    KeepOnly(ids);
    ASSIGN_OR_RETURN(const std::string default_ledger, ReadLedgerId(store_, {}));
    std::set<std::string> taken{default_ledger};
    for (const auto& [created_ms, info] : by_age) UpdateSpace(*info, &taken);
    on_ledgers(std::move(taken));
    return Status::Ok();
  }

  void KeepOnly(const std::set<std::uint64_t>& ids) {
    for (auto& [id, space] : spaces_) {  // All threads are told first, so that they end together.
      if (!ids.contains(id)) space.stop = true;
    }
    std::erase_if(spaces_, [](const auto& space) { return space.second.stop.load(); });
  }

 private:
  struct Space {
    std::string ledger;
    std::int64_t read_at_revision = 0;  // A space is read again only if it has changed, so an idle one can quiesce.
    bool warned = false;
    std::atomic<bool> stop = false;
    std::jthread thread;
  };

  void UpdateSpace(const v1::SpaceInfo& info, std::set<std::string>* taken) {
    const std::string& name = info.settings().name();
    Space& space = spaces_[info.id()];
    if (space.read_at_revision != info.revision() && !info.leader().empty()) {
      if (const Result<std::string> ledger = ReadLedgerId(store_, name); ledger.ok()) {
        space.stop = space.thread.joinable() && space.ledger != *ledger;
        space.ledger = *ledger;
        space.read_at_revision = info.revision();
      }
    }
    if (space.ledger.empty()) return;
    if (!taken->insert(space.ledger).second) {
      if (!std::exchange(space.warned, true))
        LogWarn("space " + name + " is not recovered, because its ledger is a copy of an older space's");
      space.stop = space.thread.joinable();
    } else if (!space.thread.joinable()) {
      space.thread = std::jthread([this, name, &stop = space.stop] {
        client::EtcdClient client = ClientOfSpace(store_, name);
        client::Retry retry({.pause = kSpaceListInterval, .stop = [&stop] { return stop.load(); }});
        for (; !stop; retry.Pause()) recover_(name, client, stop);
      });
    }
  }

  const client::StoreAccess& store_;
  const RecoverSpace& recover_;
  std::map<std::uint64_t, Space> spaces_;  // The key is the space's id.
};

}  // namespace

void RecoverSpaces(const client::StoreAccess& store, const RecoverSpace& recover, const OnLedgers& on_ledgers,
                   const std::atomic<bool>& active, const std::atomic<bool>& stop) {
  SpaceRecoveries recoveries(store, recover);
  std::string last_error;
  const auto is_stopped = [&stop] { return stop.load(); };
  for (; !stop; client::SleepUnless(is_stopped, active ? kSpaceListInterval : std::chrono::seconds(1))) {
    if (!active) {
      recoveries.KeepOnly({});
      continue;
    }
    const std::string error = recoveries.Update(on_ledgers).message();
    if (!error.empty() && error != last_error) LogWarn("the spaces cannot be listed: " + error);
    last_error = error;
  }
}

}  // namespace quorate::drivers
