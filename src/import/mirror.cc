#include "import/mirror.h"

#include <chrono>
#include <cstdio>
#include <memory>
#include <string>

#include "base/prefix.h"
#include "import/pages.h"
#include "toolkit/connection.h"

namespace quorate::cli {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::seconds kBetweenTotals{30};

class Mirror {
 public:
  Mirror(const MirrorArguments& arguments, client::EtcdClient& from, client::EtcdClient& to)
      : from_(from), to_(to), prefix_(arguments.prefix), to_prefix_(arguments.to_prefix) {
    if (to_prefix_.empty() && !arguments.strip_prefix) to_prefix_ = prefix_;
    if (arguments.max_txn_operations) batch_.set_operations_max(*arguments.max_txn_operations);
    const std::string everything("\0", 1);
    range_ = prefix_.empty() ? KeyInterval{everything, everything} : KeyInterval{prefix_, PrefixEnd(prefix_)};
    patience_.interrupted = [] { return false; };
    patience_.waiting = [](const Status& why) {
      std::fprintf(stderr, "quorate make-mirror: waiting for a server: %s\n", why.message().c_str());
    };
  }

  // Every key as of one revision, which `next` is left behind.
  Status CopyAll(std::int64_t* next) {
    Pages pages(from_, patience_, range_, 0);
    for (;;) {
      const Result<std::optional<etcdserverpb::RangeResponse>> page = pages.Next();
      if (!page.ok()) return page.status();
      if (!*page) break;
      for (const mvccpb::KeyValue& kv : (*page)->kvs()) {
        Put(kv);
        if (batch_.full()) RETURN_IF_ERROR(Write());
      }
      TellTotal();
    }
    *next = pages.revision() + 1;
    return Write();
  }

  // Ends only with a failure: OUT_OF_RANGE when the source has compacted what was not yet followed.
  Status Follow(std::int64_t next) {
    auto heard = steady_clock::now();
    for (;;) {
      etcdserverpb::WatchCreateRequest create;
      create.set_key(range_.begin);
      create.set_range_end(range_.end);
      create.set_start_revision(next);
      Status written;
      const auto apply = [&](const etcdserverpb::WatchResponse& response) {
        heard = steady_clock::now();
        written = Apply(response, &next);
        return written.ok();
      };
      const Status ended = from_.Watch(create, apply, [this] { return TellTotal(), false; });
      RETURN_IF_ERROR(written);
      if (!IsAway(ended) || steady_clock::now() - heard > patience_.seconds) return ended;
    }
  }

 private:
  // What changed in one revision is written in one transaction, so that who watches the mirror sees the same.
  Status Apply(const etcdserverpb::WatchResponse& response, std::int64_t* next) {
    for (const mvccpb::Event& event : response.events()) {
      if (event.kv().mod_revision() >= *next) {
        RETURN_IF_ERROR(Write());
        *next = event.kv().mod_revision() + 1;
      }
      if (event.type() == mvccpb::Event::PUT) {
        Put(event.kv());
      } else {
        batch_.Delete(Renamed(event.kv().key()));
        ++total_;
      }
    }
    return Write();
  }

  void Put(const mvccpb::KeyValue& kv) {
    mvccpb::KeyValue copy;  // without its lease: nobody would renew it there
    copy.set_key(Renamed(kv.key()));
    copy.set_value(kv.value());
    batch_.Put(copy);
    ++total_;
  }

  std::string Renamed(const std::string& key) const { return to_prefix_ + key.substr(prefix_.size()); }

  Status Write() {
    return batch_.Write(to_, patience_, [](std::int64_t) { return Status::Ok(); });
  }

  void TellTotal() {
    if (steady_clock::now() - told_ < kBetweenTotals) return;
    told_ = steady_clock::now();
    std::printf("%llu\n", static_cast<unsigned long long>(total_));
    std::fflush(stdout);
  }

  client::EtcdClient& from_;
  client::EtcdClient& to_;
  const std::string prefix_;
  std::string to_prefix_;
  KeyInterval range_;
  Patience patience_;
  Batch batch_;
  std::uint64_t total_ = 0;  // keys written and deleted
  steady_clock::time_point told_ = steady_clock::now();
};

}  // namespace

int RunMirror(const MirrorArguments& arguments) {
  if (arguments.strip_prefix && !arguments.to_prefix.empty()) {
    return FailToRun("make-mirror", "--dest-prefix and --no-dest-prefix exclude each other");
  }
  const Result<std::unique_ptr<client::EtcdClient>> from = MakeClient(arguments.from);
  if (!from.ok()) return FailToRun("make-mirror", from.status().message());
  const Result<std::unique_ptr<client::EtcdClient>> to = MakeClient(arguments.to);
  if (!to.ok()) return FailToRun("make-mirror", to.status().message());
  Mirror mirror(arguments, **from, **to);
  std::int64_t next = arguments.revision;
  const Status copied = next > 0 ? Status::Ok() : mirror.CopyAll(&next);
  return Fail("make-mirror", copied.ok() ? mirror.Follow(next) : copied);
}

}  // namespace quorate::cli
