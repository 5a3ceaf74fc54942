#include "spaces/manager/nursery.h"

#include <utility>
#include <vector>

#include "base/log.h"
#include "replica/snapshot_file.h"

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kWiltsAfterNs = 30'000'000'000;
constexpr std::size_t kSeedlingsMax = 8;
constexpr std::uint64_t kCountedMax = std::uint64_t{1} << 62;  // of entries and ballots, which go on from there
// Behind the name of a space that will replace another. No name that an operator gives has a dot.
constexpr std::string_view kReplacing = ".new";

// Rows from outside that do not open say nothing about the node's store, which would take them for its own damage.
class Quarantine final : public store::Engine {
 public:
  explicit Quarantine(std::unique_ptr<store::Engine> engine) : owned_(std::move(engine)), engine_(*owned_) {}
  ~Quarantine() override { owned_.reset(); }  // waits for work that calls this

  void Apart(std::function<Status()> work, Done done) override {
    const auto status = std::make_shared<Status>();
    const auto unheard = [status, work = std::move(work)] {
      *status = work();
      return Status();
    };
    engine_.Apart(unheard, [status, done = std::move(done)](const Status&) { done(*status); });
  }
  void Read(std::shared_ptr<const store::EngineView> view, Work work, Done done) override {
    engine_.Read(std::move(view), std::move(work), std::move(done));
  }
  void Write(std::function<store::EngineBatch()> build, Done done) override {
    engine_.Write(std::move(build), std::move(done));
  }
  env::Executor& executor() override { return engine_.executor(); }
  std::shared_ptr<const store::EngineView> Pin() override { return engine_.Pin(); }
  LogIndex flushed() const override { return engine_.flushed(); }
  std::unique_ptr<store::EngineInstall> BeginInstall(LogIndex last) override { return engine_.BeginInstall(last); }
  store::EngineStats stats() const override { return engine_.stats(); }

 private:
  std::unique_ptr<store::Engine> owned_;
  store::Engine& engine_;
};

Status CheckPlanted(const coord::Machine& machine, std::uint32_t fleet_level) {
  if (machine.feature_level() > fleet_level) {
    return Status::FailedPrecondition("quorate: the snapshot is of feature level " +
                                      std::to_string(machine.feature_level()) + ", and this cluster of " +
                                      std::to_string(fleet_level) + ": upgrade it first");
  }
  if (machine.spaces().charter().generation == 0 && machine.spaces().all().empty() && machine.members().empty())
    return {};
  return Status::InvalidArgument("quorate: the snapshot still has its former members: use quorate space restore");
}

}  // namespace

std::string ReplacedName(const std::string& name, GroupId group) {
  return name + ".old-" + std::to_string(group.value);
}

struct Nursery::Seedling {
  CopySpec spec;
  std::unique_ptr<store::Engine> engine;
  std::unique_ptr<coord::Machine> machine;
  std::unique_ptr<replica::SnapshotSink> sink;
  replica::SnapshotReader reader;
  Done waiting;
  std::uint64_t fed_ns = 0;
};

void Nursery::Begin(coord::Space asked, bool replace, std::function<void(Result<GroupId>)> done) {
  const auto group = std::make_shared<GroupId>();
  const auto attempt = [this, alive = std::weak_ptr(alive_), asked = std::move(asked), replace,
                        group](const Done& ended) {
    if (alive.expired()) return;
    Result<coord::Space> row = Sow(asked, replace);
    if (!row.ok()) return ended(row.status());
    *group = row->group;
    seedlings_.at(*group)->waiting = ended;
    site_.Put(*std::move(row), Then(*group, &Nursery::OnAdded));
  };
  fleet_.admin().OnTable(
      attempt, [group, done = std::move(done)](const Status& status) { status.ok() ? done(*group) : done(status); });
}

Result<coord::Space> Nursery::Sow(coord::Space asked, bool replace) {
  if (seedlings_.size() >= kSeedlingsMax) {
    return Status::ResourceExhausted("quorate: this node restores " + std::to_string(kSeedlingsMax) +
                                     " spaces already");
  }
  Result<coord::Space> row = fleet_.admin().NewRow(std::move(asked));
  if (!row.ok()) return row;
  const ReplicaId copy = coord::CopyId(site_.self, row->generation);
  row->phase = coord::Space::Phase::kPlanted;
  row->first = row->voters = row->wanted = {copy};
  auto seedling = std::make_shared<Seedling>();
  seedling->spec = SpecOf(*row, copy);
  if (replace && site_.table().Named(row->name) != nullptr) {
    row->name += kReplacing;
    row->ports.clear();
  }
  Result<std::unique_ptr<store::Engine>> engine = site_.store.Open(row->group, LogIndex(1));
  if (!engine.ok()) return engine.status();
  seedling->engine = std::make_unique<Quarantine>(*std::move(engine));
  coord::MachineOptions options = site_.options.machine;
  options.group = row->group;
  Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open(std::move(options), *seedling->engine);
  if (!machine.ok()) return machine.status();
  seedling->machine = *std::move(machine);
  fleet_.copies().Reserve(row->group);
  seedlings_[row->group] = std::move(seedling);
  return row;
}

// In a turn of its own: the step may destroy who calls.
Done Nursery::Then(GroupId group, void (Nursery::*step)(GroupId, const Status&)) {
  return [this, group, step, seedling = std::weak_ptr(seedlings_.at(group))](const Status& status) {
    if (seedling.expired()) return;
    site_.node.executor.Post([this, group, step, seedling, status] {
      if (!seedling.expired()) (this->*step)(group, status);
    });
  };
}

void Nursery::Add(GroupId group, std::string_view bytes, Done done) {
  const auto found = seedlings_.find(group);
  if (found == seedlings_.end() || found->second->waiting) {
    return done(Status::FailedPrecondition("quorate: this node does not wait for that snapshot: begin again"));
  }
  Seedling& seedling = *found->second;
  seedling.waiting = std::move(done);
  const Status taken = Take(seedling, bytes);
  std::vector<replica::SnapshotRow> rows = seedling.reader.TakeRows();
  if (!taken.ok() || rows.empty()) return OnAdded(group, taken);
  seedling.sink->Add(std::move(rows), Then(group, &Nursery::OnAdded));
}

Status Nursery::Take(Seedling& seedling, std::string_view bytes) const {
  if (site_.node.log.low_on_room()) return Status::ResourceExhausted("quorate: this node's disk is full");
  RETURN_IF_ERROR(seedling.reader.Add(bytes));
  const std::optional<replica::SnapshotHeader>& header = seedling.reader.header();
  if (seedling.sink != nullptr || !header) return {};
  if (!header->meta.last || header->meta.last.value > kCountedMax || header->meta.ballot.number > kCountedMax) {
    return Status::InvalidArgument("quorate: no log can go on from that snapshot");
  }
  seedling.sink = seedling.machine->BeginInstall(header->meta.last);
  return {};
}

void Nursery::OnAdded(GroupId group, const Status& status) {
  if (!status.ok()) return GiveUp(group, status);
  Seedling& seedling = *seedlings_.at(group);
  seedling.fed_ns = site_.now_ns();
  if (!seedling.reader.complete()) return std::exchange(seedling.waiting, nullptr)({});
  seedling.sink->Finish(seedling.reader.header()->state_hash, Then(group, &Nursery::OnWhole));
}

void Nursery::OnWhole(GroupId group, const Status& status) {
  Seedling& seedling = *seedlings_.at(group);
  const Status good =
      status.ok() ? CheckPlanted(*seedling.machine, site_.first_group.machine().feature_level()) : status;
  if (!good.ok()) return GiveUp(group, good);
  const CopySpec spec = seedling.spec;
  const Done done = seedling.waiting;
  consensus::SnapshotMeta meta = seedling.reader.header()->meta;
  meta.members = {spec.voters, {}, {}};
  seedlings_.erase(group);
  fleet_.copies().Plant(spec, std::move(meta));
  done({});
}

void Nursery::GiveUp(GroupId group, const Status& why) {
  const Done done = seedlings_.at(group)->waiting;
  LogInfo("space " + seedlings_.at(group)->spec.name + " is not restored: " + why.message());
  seedlings_.erase(group);
  fleet_.copies().Unreserve(group);
  if (done) done(why);
}

void Nursery::Tick() {
  for (auto at = seedlings_.begin(); at != seedlings_.end();) {
    const auto& [group, seedling] = *at++;
    if (seedling->waiting) continue;
    const coord::Space* row = site_.table().Find(group);
    const bool wanted = row != nullptr && row->phase == coord::Space::Phase::kPlanted;
    if (wanted && site_.now_ns() < seedling->fed_ns + kWiltsAfterNs) continue;
    GiveUp(group, Status::Unavailable(wanted ? "the rest of its snapshot does not come" : "it was deleted"));
  }
  if (awaited_ != 0 || !site_.TableIsOfThisLife() || settled_at_ == site_.table().changes()) return;
  settled_at_ = site_.table().changes();
  for (const auto& [group, row] : site_.table().all()) {
    if (row.phase != coord::Space::Phase::kPlanted) continue;
    settled_at_ = 0;
    if (fleet_.copies().Find(group) == nullptr) continue;
    coord::Space space = row;
    if (space.name.ends_with(kReplacing)) space.name.resize(space.name.size() - kReplacing.size());
    const coord::Space* named = site_.table().Named(space.name);
    const GroupId holder = named == nullptr ? group : named->group;
    ++awaited_;
    fleet_.census().Take(holder, [this, alive = std::weak_ptr(alive_), space, holder](const Reports& reports) {
      if (alive.expired()) return;
      --awaited_;
      const CopyReport* foremost = Foremost(reports, holder);
      LetServe(space, foremost != nullptr && foremost->leads);
    });
  }
}

// Where one is replaced, both rows are proposed together. If the first is refused so is the second, for its name.
void Nursery::LetServe(coord::Space space, bool old_is_led) {
  const coord::Space* planted = site_.table().Find(space.group);
  if (planted == nullptr || planted->version != space.version) return;
  const auto put = [this](coord::Space row) {
    ++awaited_;
    site_.Put(std::move(row), [this, alive = std::weak_ptr(alive_)](const Status&) {
      if (!alive.expired()) --awaited_;
    });
  };
  if (const coord::Space* named = site_.table().Named(space.name); named != nullptr && named->group != space.group) {
    coord::Space old = *named;
    old.name = ReplacedName(old.name, old.group);
    space.ports = std::exchange(old.ports, {});
    const bool serves = old.phase == coord::Space::Phase::kServing;
    if (serves) ++old.generation;
    const bool closes = serves && old_is_led && MajorityIsHeard(old.voters, fleet_.keeper().nodes());
    old.phase = closes ? coord::Space::Phase::kClosing : coord::Space::Phase::kForced;
    put(std::move(old));
  }
  space.phase = coord::Space::Phase::kServing;
  put(std::move(space));
}

}  // namespace quorate::fleet
