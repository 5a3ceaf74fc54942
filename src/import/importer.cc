#include "import/importer.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <thread>
#include <utility>

#include "base/prefix.h"
#include "client/error_reasons.h"
#include "import/access_rules.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using std::chrono::steady_clock;

constexpr std::chrono::milliseconds kBetweenLooks{500};
constexpr std::chrono::seconds kBetweenWords{1};
constexpr std::chrono::milliseconds kQuietPeriod{500};
constexpr std::uint64_t kListingsMax = 20;

KeyInterval RangeOf(const std::string& prefix) {
  const std::string everything("\0", 1);
  return prefix.empty() ? KeyInterval{everything, everything} : KeyInterval{prefix, PrefixEnd(prefix)};
}

Status Interrupt() {
  return {StatusCode::kCancelled, "interrupted: the destination holds a part of the keys; run it again with --force"};
}

bool Same(const mvccpb::KeyValue& a, const mvccpb::KeyValue& b) {
  return a.key() == b.key() && a.value() == b.value() && a.lease() == b.lease();
}

std::string Shown(const std::string& key) {
  return IsUtf8(key) ? key : "(base64) " + Base64(key);
}

// The keys of one side, one after the other.
class Reader {
 public:
  Reader(client::EtcdClient& client, const Patience& patience, const KeyInterval& range, std::int64_t revision)
      : pages_(client, patience, range, revision) {}

  // The next one, null behind the last.
  Result<const mvccpb::KeyValue*> Next() {
    while (!page_ || at_ == page_->kvs_size()) {
      Result<std::optional<RangeResponse>> page = pages_.Next();
      if (!page.ok()) return page.status();
      page_ = *std::move(page);
      at_ = 0;
      if (!page_) return static_cast<const mvccpb::KeyValue*>(nullptr);
    }
    const mvccpb::KeyValue& kv = page_->kvs(at_++);
    ++count_;
    bytes_ += kv.key().size() + kv.value().size();
    hash_.Add(kv);
    return &kv;
  }
  std::uint64_t count() const { return count_; }
  std::uint64_t bytes() const { return bytes_; }
  std::int64_t revision() const { return pages_.revision(); }
  std::string Hash() { return hash_.Hexadecimal(); }

 private:
  Pages pages_;
  std::optional<RangeResponse> page_;
  int at_ = 0;
  std::uint64_t count_ = 0;
  std::uint64_t bytes_ = 0;
  ContentHash hash_;
};

}  // namespace

Importer::Importer(ImportOptions options)
    : options_(std::move(options)),
      range_(RangeOf(options_.prefix)),
      from_(options_.from, options_.from_client),
      to_(options_.to, options_.to_client),
      watcher_(options_.from, options_.from_client),
      leases_(from_, to_, patience_) {
  patience_.seconds = std::chrono::duration<double>(options_.patience_seconds);
  patience_.interrupted = [] { return Interruptions() > 1; };
  patience_.waiting = [this](const Status& why) { Tell("waiting for a server: " + why.message(), true); };
}

void Importer::Tell(const std::string& text, bool always) {
  const auto now = steady_clock::now();
  if (!always && now - told_ < kBetweenWords) return;
  told_ = now;
  std::fprintf(stderr, "quorate import: %s\n", text.c_str());
}

Result<ImportReport> Importer::Run() {
  RETURN_IF_ERROR(CheckSides());
  bool compare = options_.force;
  for (report_.listings = 1; report_.listings <= kListingsMax; ++report_.listings) {
    Status status = CopyAll(compare);
    if (status.ok()) status = FollowAndVerify();
    if (status.ok()) status = CheckAccessRules();  // The source may have new users by now.
    if (status.ok()) return report_;
    compare = true;
    if (status.code() == StatusCode::kOutOfRange) {
      Tell("the source has compacted what was being read; starting over with a fresh listing", true);
    } else if (status.code() == StatusCode::kAborted) {
      Tell(status.message() + "; comparing everything again", true);
    } else {
      return status;
    }
    if (Interruptions() > 1) return Interrupt();
  }
  return Status::DataLoss("both sides still differ after " + std::to_string(kListingsMax) +
                          " listings: does somebody else write to the destination?");
}

Status Importer::CheckCluster(std::uint64_t cluster) const {
  if (source_cluster_ == 0 || cluster == source_cluster_) return Status::Ok();
  return Status::FailedPrecondition("another cluster answers at the source's address than at the beginning");
}

Status Importer::CheckSides() {
  RangeRequest count;
  count.set_key(range_.begin);
  count.set_range_end(range_.end);
  count.set_count_only(true);
  const auto there = from_.Range(count);
  if (!there.ok()) return client::Annotate("the source: ", there.status());
  const auto here = to_.Range(count);
  if (!here.ok()) return client::Annotate("the destination: ", here.status());
  source_cluster_ = there->header().cluster_id();
  if (source_cluster_ == here->header().cluster_id()) {
    return Status::FailedPrecondition("source and destination are the same cluster");
  }
  if (here->count() > 0 && !options_.force) {
    return Status::FailedPrecondition(
        "the destination has " + std::to_string(here->count()) + " keys" +
        (options_.prefix.empty() ? "" : " below " + Shown(options_.prefix)) +
        ". An import makes both sides equal: what is only there would be deleted. --force does that; --prefix copies "
        "only what begins with it and leaves the rest alone");
  }
  RETURN_IF_ERROR(CheckAccessRules());
  Tell("copying " + std::to_string(there->count()) + " keys as of revision " +
           std::to_string(there->header().revision()),
       true);
  return Status::Ok();
}

Status Importer::CheckAccessRules() {
  if (options_.drop_unsupported) return Status::Ok();
  const bool copies_all_keys = options_.prefix.empty();
  ASSIGN_OR_RETURN(const std::vector<std::string> missing,
                   ListMissingAccessRules(from_, to_, patience_, copies_all_keys));
  if (missing.empty()) return Status::Ok();

  for (const std::string& item : missing) Tell("cannot carry over " + Printable(item), true);
  return Status::FailedPrecondition(
      "the destination lacks what is listed above. Create it there with `quorate role`, `quorate user` and "
      "`quorate auth enable`, or use --drop-unsupported to go on without it");
}

Status Importer::WriteBatch() {
  return batch_.Write(to_, patience_, [this](std::int64_t lease) { return leases_.CopyAgain(lease); });
}

Result<std::map<std::string, mvccpb::KeyValue>> Importer::Here(const KeyInterval& interval) {
  std::map<std::string, mvccpb::KeyValue> kvs;
  Pages pages(to_, patience_, interval, 0);
  for (;;) {
    Result<std::optional<RangeResponse>> page = pages.Next();
    if (!page.ok()) return page.status();
    if (!*page) return kvs;
    for (mvccpb::KeyValue& kv : *(**page).mutable_kvs()) kvs.emplace(kv.key(), std::move(kv));
  }
}

Status Importer::CopyPage(const RangeResponse& page, const std::map<std::string, mvccpb::KeyValue>& here) {
  std::vector<std::int64_t> leases;
  for (const mvccpb::KeyValue& kv : page.kvs()) leases.push_back(kv.lease());
  RETURN_IF_ERROR(leases_.CopyEach(std::move(leases)));
  for (const mvccpb::KeyValue& kv : page.kvs()) {
    if (kv.lease() != 0) {
      const Result<bool> lives = leases_.Copy(kv.lease());
      if (!lives.ok()) return lives.status();
      if (!*lives) continue;  // deleted in a revision that the watch will bring
    }
    const auto found = here.find(kv.key());
    if (found == here.end() || !Same(found->second, kv)) batch_.Put(kv);
    if (batch_.full()) RETURN_IF_ERROR(WriteBatch());
  }
  return Status::Ok();
}

// `compare`: the destination may hold something, which is made equal interval by interval.
Status Importer::CopyAll(bool compare) {
  if (options_.prefix.empty()) RETURN_IF_ERROR(leases_.CopyAll());
  Pages pages(from_, patience_, range_, 0);
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  const auto begun = steady_clock::now();
  for (;;) {
    const std::string begin = pages.position();
    const Result<std::optional<RangeResponse>> page = pages.Next();
    if (!page.ok()) return page.status();
    if (!*page) break;
    RETURN_IF_ERROR(CheckCluster(pages.cluster()));
    std::map<std::string, mvccpb::KeyValue> here;
    if (compare) {
      Result<std::map<std::string, mvccpb::KeyValue>> found = Here({begin, pages.position()});
      if (!found.ok()) return found.status();
      here = *std::move(found);
    }
    RETURN_IF_ERROR(CopyPage(**page, here));
    for (const mvccpb::KeyValue& kv : (*page)->kvs()) {
      here.erase(kv.key());
      bytes += kv.key().size() + kv.value().size();
    }
    for (const auto& [key, kv] : here) {
      batch_.Delete(key);
      if (batch_.full()) RETURN_IF_ERROR(WriteBatch());
    }
    keys += static_cast<std::uint64_t>((*page)->kvs_size());
    const double seconds = std::chrono::duration<double>(steady_clock::now() - begun).count();
    char rate[64];
    std::snprintf(rate, sizeof rate, "%.1f MiB, %.0f keys/s", static_cast<double>(bytes) / (1 << 20),
                  static_cast<double>(keys) / std::max(seconds, 0.001));
    Tell(std::to_string(keys) + " of " + std::to_string(pages.total()) + " keys, " + rate, false);
    if (Interruptions() > 1) return Interrupt();
    RETURN_IF_ERROR(leases_.Renew());
  }
  RETURN_IF_ERROR(WriteBatch());
  following_ = Following();
  following_.applied = pages.revision();
  following_.last_news = steady_clock::now();
  Tell(std::to_string(keys) + " keys copied as of revision " + std::to_string(pages.revision()), true);
  return Status::Ok();
}

// Written at the end of a revision only, so that nobody sees half of one unless it is larger than a transaction.
Status Importer::Apply(const etcdserverpb::WatchResponse& response) {
  RETURN_IF_ERROR(CheckCluster(response.header().cluster_id()));
  std::int64_t revision = 0;
  for (const mvccpb::Event& event : response.events()) {
    if (event.kv().mod_revision() <= following_.applied) continue;  // of a reply that was begun before a broken link
    if (revision != 0 && event.kv().mod_revision() != revision && batch_.full()) {
      RETURN_IF_ERROR(WriteBatch());
      following_.applied = revision;
    }
    revision = event.kv().mod_revision();
    ++report_.changes;
    bool lives = event.type() == mvccpb::Event::PUT;
    if (lives && event.kv().lease() != 0) {
      const Result<bool> lease = leases_.Copy(event.kv().lease());
      if (!lease.ok()) return lease.status();
      lives = *lease;
    }
    if (lives) {
      batch_.Put(event.kv());
    } else {
      batch_.Delete(event.kv().key());
    }
  }
  if (revision == 0) return Status::Ok();
  RETURN_IF_ERROR(WriteBatch());
  following_.applied = revision;
  return Status::Ok();
}

// True when the source holds the same at both revisions: no key is newer, and none has gone.
Result<bool> Importer::NothingBetween(std::int64_t before, std::int64_t after) {
  RangeRequest request;
  request.set_key(range_.begin);
  request.set_range_end(range_.end);
  request.set_revision(after);
  request.set_limit(1);
  request.set_keys_only(true);
  request.set_min_mod_revision(before + 1);
  const auto newer = from_.Range(request);
  if (!newer.ok()) return newer.status();
  request.set_revision(before);
  request.set_min_mod_revision(0);
  request.set_count_only(true);
  const auto old = from_.Range(request);
  if (!old.ok()) return old.status();
  return newer->kvs_size() == 0 && newer->count() == old->count();
}

// Asked ten times a second while the watch is open.
bool Importer::FollowedFarEnough() {
  const auto now = steady_clock::now();
  if (!failure_.ok() || Interruptions() > 1) return true;
  if (now - following_.last_look < kBetweenLooks) return false;
  following_.last_look = now;
  failure_ = leases_.Renew();
  if (!failure_.ok()) return true;
  Tell("following: revision " + std::to_string(following_.applied) + ", " + std::to_string(report_.changes) +
           " changes; Ctrl-C when the clients are to be switched over",
       false);
  if (!options_.once && Interrupted() == 0) return false;
  if (following_.target == 0) {
    RangeRequest request;
    request.set_key(range_.begin);
    request.set_count_only(true);
    const auto newest = from_.Range(request);
    if (!newest.ok()) return false;  // away: later
    following_.target = newest->header().revision();
    Tell("catching up to revision " + std::to_string(following_.target), true);
  }
  if (following_.applied >= following_.target) return true;
  if (now - following_.last_news < kBetweenLooks) return false;
  const Result<bool> nothing = NothingBetween(following_.applied, following_.target);
  if (!nothing.ok() && nothing.status().code() == StatusCode::kOutOfRange) failure_ = nothing.status();
  return !failure_.ok() || (nothing.ok() && *nothing);
}

Status Importer::Follow() {
  failure_ = Status::Ok();
  const auto given_up_after = std::chrono::duration_cast<steady_clock::duration>(patience_.seconds);
  auto away_since = steady_clock::now();
  for (;;) {
    etcdserverpb::WatchCreateRequest create;
    create.set_key(range_.begin);
    create.set_range_end(range_.end);
    create.set_start_revision(following_.applied + 1);
    const Status ended = watcher_.Watch(
        create,
        [&](const etcdserverpb::WatchResponse& response) {
          following_.last_news = away_since = steady_clock::now();
          failure_ = Apply(response);
          return failure_.ok();
        },
        [this] { return FollowedFarEnough(); });
    if (!failure_.ok()) return failure_;
    if (ended.ok()) return Interruptions() > 1 ? Interrupt() : Status::Ok();
    if (!IsAway(ended) || steady_clock::now() - away_since > given_up_after) return ended;
    if (Interruptions() > 1) return Interrupt();
    Tell("waiting for the source: " + ended.message(), false);
    RETURN_IF_ERROR(leases_.Renew());
  }
}

// Returns whether the copied range has changed at the source after the revision that was followed.
Result<bool> Importer::SourceIsAhead() {
  RangeRequest request;
  request.set_key(range_.begin);
  request.set_count_only(true);
  ASSIGN_OR_RETURN(const RangeResponse newest, TryAgain(patience_, [&] { return from_.Range(request); }));
  const std::int64_t revision = newest.header().revision();
  if (revision == following_.applied) return false;
  ASSIGN_OR_RETURN(const bool unchanged,
                   TryAgain(patience_, [&] { return NothingBetween(following_.applied, revision); }));
  return !unchanged;
}

Status Importer::FollowAndVerify() {
  for (;;) {
    RETURN_IF_ERROR(Follow());
    if (options_.once) return Verify();

    // A writer may pause between two writes, so the source must stay unchanged for a while.
    std::this_thread::sleep_for(kQuietPeriod);
    Result<bool> is_ahead = SourceIsAhead();
    if (is_ahead.ok() && !*is_ahead) {
      RETURN_IF_ERROR(Verify());
      is_ahead = SourceIsAhead();
    }
    if (!is_ahead.ok() || !*is_ahead) return is_ahead.status();
    Tell("cannot switch over: the source is still being written. Stop its writers, or press Ctrl-C to abort", true);
    following_.target = 0;
  }
}

// ABORTED: they differ, and a listing may mend it.
Status Importer::Verify() {
  if (options_.prefix.empty()) RETURN_IF_ERROR(leases_.CopyAll());
  RETURN_IF_ERROR(leases_.EndWhatEnded());
  Tell("comparing both sides as of the source's revision " + std::to_string(following_.applied), true);
  Reader there(from_, patience_, range_, following_.applied);
  Reader here(to_, patience_, range_, 0);
  std::optional<std::string> differs;
  for (;;) {
    const Result<const mvccpb::KeyValue*> original = there.Next();
    if (!original.ok()) return original.status();
    const Result<const mvccpb::KeyValue*> copy = here.Next();
    if (!copy.ok()) return copy.status();
    if (*original == nullptr && *copy == nullptr) break;
    if (*original == nullptr || *copy == nullptr || !Same(**original, **copy)) {
      differs = Shown((*original != nullptr ? *original : *copy)->key());
      break;
    }
    RETURN_IF_ERROR(leases_.Renew());
    Tell(std::to_string(there.count()) + " keys compared", false);
  }
  if (differs) return {StatusCode::kAborted, "the sides differ at key " + *differs};
  report_.keys = there.count();
  report_.bytes = there.bytes();
  report_.hash = there.Hash();
  if (here.count() != there.count() || here.Hash() != report_.hash) {
    return {StatusCode::kAborted, "the sides differ in count or hash"};
  }
  report_.leases = leases_.living();
  report_.source_revision = following_.applied;
  report_.destination_revision = here.revision();
  return Status::Ok();
}

}  // namespace quorate::cli
