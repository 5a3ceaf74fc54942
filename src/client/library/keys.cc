// Implements the operations on keys that are not a single request of etcd: Increment, PutWithTtl, DeletePrefix and
// KeyScan.
#include <quorate/client.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "client/error_reasons.h"
#include "client/library/call.h"

namespace quorate {
namespace {

constexpr std::int64_t kScanPageKeysMax = 1'000;

// Returns whether a smaller page may succeed. The other errors with this code are rate limits.
bool IsPageTooLarge(const Error& error) {
  const Reason reason = client::ReasonOfText(error.text);
  const bool is_rate_limit = reason == Reason::kTooManyRequests || reason == Reason::kOverloaded;
  return error.code == ErrorCode::kResourceExhausted && !is_rate_limit;
}

// Only a new watch reports the id of the store's history, so this creates one and cancels it at once.
Reply<client::WatchMessage> CreateAndCancelWatch(Client::Core& core, const std::string& key, CallOptions options) {
  std::stop_source cancel;
  const std::stop_callback forward_stop(options.stop, [&cancel] { cancel.request_stop(); });
  options.stop = cancel.get_token();

  // The call always ends with an error, and runs no callback after that.
  std::optional<client::WatchMessage> first;
  const auto ended = std::make_shared<std::promise<Error>>();
  const auto on_message = [&first, &cancel](std::string_view bytes) {
    client::WatchMessage message;
    if (!client::Decode(bytes, &message)) return false;
    if (!first) first = std::move(message);
    cancel.request_stop();
    return true;
  };
  client::BeginCall(core, {.path = client::path::kWatch, .idempotent = true, .streams = true},
                    client::Encode(Watch{key}), std::move(options), on_message,
                    [ended](Error error) { ended->set_value(std::move(error)); });

  Error error = ended->get_future().get();
  if (!first) return error;
  return *std::move(first);
}

}  // namespace

void Client::Start(const quorate::Increment& request, Callback<Incremented> then, CallOptions options) {
  client::SendWithMethod(*core_, {client::path::kIncrement, false}, request, std::move(then), std::move(options));
}

void Client::Start(const quorate::DeletePrefix& request, Callback<Deleted> then, CallOptions options) {
  if (request.prefix.empty()) {
    then(Error{ErrorCode::kInvalidArgument, "the prefix is empty, which would delete all keys"});
    return;
  }
  Start(quorate::Delete{Keys::Prefix(request.prefix)}, std::move(then), std::move(options));
}

void Client::Start(quorate::PutWithTtl request, Callback<Written> then, CallOptions options) {
  if (request.ttl.count() <= 0) {
    then(Error{ErrorCode::kInvalidArgument, "the TTL of a key must be positive"});
    return;
  }
  if (options.timeout.count() == 0) options.timeout = core_->options().timeout;
  const GrantLease grant{std::chrono::ceil<std::chrono::seconds>(request.ttl)};
  CallOptions grant_options{.timeout = options.timeout, .stop = options.stop};

  auto put_with_lease = [&core = *core_, request = std::move(request), then = std::move(then),
                         options = std::move(options),
                         started_at = std::chrono::steady_clock::now()](const Reply<LeaseLife>& granted) mutable {
    if (!granted.ok()) {
      then(granted.error());
      return;
    }
    if (options.timeout != kNoTimeout) {
      const auto elapsed = std::chrono::steady_clock::now() - started_at;
      options.timeout = std::max(options.timeout - elapsed, std::chrono::nanoseconds(1));
    }

    const auto on_written = [&core, then, lease = granted->lease](Reply<Written> written) {
      // Otherwise a caller that repeats a refused write would pile up leases for a whole TTL.
      if (!written.ok() && !written.error().may_have_happened)
        client::SendRequest(core, RevokeLease{lease}, [](const Reply<Done>&) {});
      then(std::move(written));
    };
    const quorate::Put put{std::move(request.key), std::move(request.value), granted->lease};
    client::SendRequest(core, put, on_written, std::move(options));
  };
  // The grant is safe to retry, because a surplus lease has no keys and expires.
  client::SendWithMethod(*core_, {client::path::kLeaseGrant, true}, grant, std::move(put_with_lease),
                         std::move(grant_options));
}

KeyScan Client::Scan(std::string prefix, CallOptions options) {
  return KeyScan(*this, {.keys = Keys::Prefix(std::move(prefix)), .limit = kScanPageKeysMax}, std::move(options));
}

// ---- KeyScan

Reply<std::optional<KeyValue>> KeyScan::Next() {
  while (position_ == page_.size() && more_) {
    if (std::optional<Error> error = ReadPage()) return *std::move(error);
  }
  if (position_ == page_.size()) return std::optional<KeyValue>();
  return std::optional(std::move(page_[position_++]));
}

std::optional<Error> KeyScan::ReadPage() {
  if (const Error* error = client_->CannotWait()) return *error;
  page_.clear();
  position_ = 0;

  // The history is read before the first page and after each later one, so all pages lie between two equal readings.
  const bool is_first = request_.revision == 0;
  if (is_first) {
    if (std::optional<Error> error = CheckHistory()) return error;
  }
  Reply<Found> found = client_->Do(request_, options_);
  while (!found.ok() && IsPageTooLarge(found.error()) && request_.limit > 1) {
    request_.limit /= 2;
    found = client_->Do(request_, options_);
  }
  if (!found.ok()) return found.error();
  // The first reading fails if the auth token had expired, and the page has replaced that token.
  if (!is_first || (history_id_ == 0 && found->more)) {
    if (std::optional<Error> error = CheckHistory()) return error;
  }

  if (is_first) request_.revision = found->revision;
  page_ = std::move(found->items);
  more_ = found->more && !page_.empty();
  if (more_) request_.keys.first = page_.back().key + '\0';
  return std::nullopt;
}

std::optional<Error> KeyScan::CheckHistory() {
  const Reply<client::WatchMessage> created = CreateAndCancelWatch(*client_->core_, request_.keys.first, options_);
  if (!created.ok()) return created.error();

  // If the watch is refused, as by a limit on watches, the ids are zero. A refusal of the user also fails the page.
  const auto changes = [](std::uint64_t known, std::uint64_t now) { return known != 0 && now != 0 && known != now; };
  const bool has_read = request_.revision != 0;
  if (has_read && (changes(cluster_id_, created->cluster) || changes(history_id_, created->history)))
    return Error{ErrorCode::kOutOfRange, "the store has another history now, as after a restore"};
  if (created->cluster != 0) cluster_id_ = created->cluster;
  if (created->history != 0) history_id_ = created->history;
  return std::nullopt;
}

}  // namespace quorate
