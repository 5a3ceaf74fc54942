#include "server/history/history_service.h"

#include <array>
#include <utility>

#include "coord/errors.h"
#include "coord/space/errors.h"
#include "frontend/etcd/common/node_method.h"
#include "quorate/journal.pb.h"
#include "requests/request.h"
#include "spaces/forwarding/wire_codec.h"

// Nodes exchange these encodings. To change one, add a message type.
namespace quorate::spaces::forwarding {

static void Serialize(WireCodec& wire, journal::Query& query) {
  wire(query.group, query.after, query.key, query.prefix, query.kind, query.caller, query.since_ms, query.until_ms,
       query.revision_at_ms);
}
static void Serialize(WireCodec& wire, coord::AppliedChange& change) {
  wire(change.kind, change.operation, change.key, change.detail, change.revision, change.end, change.count,
       change.origin.caller, change.origin.address);
}
static void Serialize(WireCodec& wire, journal::Record& record) {
  wire(record.index, record.time_ms, record.changes);
}
static void Serialize(WireCodec& wire, journal::Period& period) {
  wire(period.previous, period.last, period.from_ms, period.until_ms, period.level, period.excluded);
  wire.Require(period.level <= journal::Period::Level::kAll);
}
static void Serialize(WireCodec& wire, journal::Page& page) {
  wire(page.records, page.periods, page.last, page.more, page.revision_min, page.revision_max);
}
static void Serialize(WireCodec& wire, store::KeyVersion& version) {
  wire(version.revision, version.read_at);
}

}  // namespace quorate::spaces::forwarding

namespace quorate::server {
namespace {

using KeyVersions = std::vector<store::KeyVersion>;

constexpr std::uint64_t kHistoryReplyTimeoutNs = 3 * kSecond;
constexpr int kHistoryCallsMax = 8;
constexpr std::size_t kKeyVersionsMax = 20;

std::string EscapeWhole(const std::string& text) {
  return requests::EscapeText(text, SIZE_MAX);
}

void AddPage(const journal::Page& page, v1::HistoryResponse* response) {
  for (const journal::Record& record : page.records) {
    for (const coord::AppliedChange& change : record.changes) {
      v1::HistoryResponse::Change& out = *response->add_changes();
      out.set_time_ms(record.time_ms);
      out.set_index(record.index.value);
      out.set_revision(change.revision);
      out.set_caller(EscapeWhole(change.origin.caller));
      out.set_address(EscapeWhole(change.origin.address));
      out.set_operation(EscapeWhole(change.operation));
      out.set_kind(EscapeWhole(change.kind));
      out.set_key(EscapeWhole(change.key));
      out.set_end(EscapeWhole(change.end));
      out.set_count(change.count);
      out.set_detail(EscapeWhole(change.detail));
    }
  }
  for (const journal::Period& period : page.periods) {
    constexpr std::array kLevelNames{"gap", "deletions", "all"};
    v1::HistoryResponse::Period& out = *response->add_periods();
    out.set_first_index(period.previous.value + 1);
    out.set_last_index(period.last.value);
    out.set_from_ms(period.from_ms);
    out.set_until_ms(period.until_ms);
    out.set_level(kLevelNames.at(static_cast<std::size_t>(period.level)));
    for (const std::string& prefix : period.excluded) out.add_excluded(EscapeWhole(prefix));
  }
  response->set_last_index(page.last.value);
  response->set_more(page.more);
}

Result<std::string> MergeReplies(const NodeRelay::Replies& replies, const journal::Query& query, ClusterId cluster) {
  if (replies.messages.empty()) return Status::Unavailable("quorate: no member could read its journal in time");
  std::vector<journal::Page> pages;
  KeyVersions newest;
  for (const std::string& message : replies.messages) {
    const Bytes bytes = Bytes::Copy(message);
    KeyVersions versions;
    if (!spaces::forwarding::WireCodec(bytes).Get(&pages.emplace_back(), &versions))
      return Status::Internal("quorate: a member has sent a malformed history");
    if (!versions.empty() && (newest.empty() || versions[0].revision > newest[0].revision)) newest = versions;
  }
  const journal::Page page = journal::MergePages(std::move(pages), query.after);
  v1::HistoryResponse response;
  AddPage(page, &response);
  response.set_log_id(cluster.value ^ query.group.value);
  if (query.revision_at_ms != 0) {
    response.set_revision_min(page.revision_min);
    response.set_revision_max(page.revision_max);
  }
  for (const store::KeyVersion& version : newest) {
    v1::HistoryResponse::Version& out = *response.add_versions();
    out.set_revision(version.revision);
    out.set_read_at(version.read_at);
  }
  for (const std::string& member : replies.missing_members) response.add_missing_members(member);
  return response.SerializeAsString();
}

}  // namespace

HistoryService::HistoryService(NodeCallDispatcher& calls, spaces::SpaceManager& manager, JournalThread* journal)
    : manager_(manager),
      journal_(journal),
      relay_(manager.context(), spaces::Channel::kHistory, std::bind_front(&HistoryService::ReadLocalPage, this)) {
  calls.Register<v1::HistoryRequest>(NodeMethod::kHistory, std::bind_front(&HistoryService::History, this));
}

void HistoryService::Tick() {
  relay_.Tick();
  if (journal_ != nullptr) journal_->Poll(manager_.context().now_ns());
}

void HistoryService::History(const v1::HistoryRequest& request, const CallReply& reply) {
  const GroupId group = manager_.GroupOf(request.space());
  if (!group) return reply(coord::errors::NoSuchSpace(request.space()));
  if (running_calls_ == kHistoryCallsMax) return reply(coord::errors::TooManyRequests());
  ++running_calls_;
  const journal::Query query{group,
                             LogIndex(request.after_index()),
                             request.key(),
                             request.prefix(),
                             request.kind(),
                             requests::UnescapeText(request.caller()),
                             request.since_ms(),
                             request.until_ms(),
                             request.revision_at_ms()};
  const auto merge = [this, query, reply](const NodeRelay::Replies& replies) {
    --running_calls_;
    reply(MergeReplies(replies, query, manager_.context().options.host.cluster));
  };
  relay_.AskAllNodes(kReadPage, spaces::forwarding::Encode(query), kHistoryReplyTimeoutNs, merge,
                     {request.skip_members().begin(), request.skip_members().end()});
}

void HistoryService::ReadLocalPage(NodeRelay::MessageType type, const std::string& encoded, const CallReply& reply) {
  const Bytes bytes = Bytes::Copy(encoded);
  journal::Query query;
  if (type != kReadPage || !spaces::forwarding::WireCodec(bytes).Get(&query))
    return reply(Status::InvalidArgument("quorate: the request is malformed"));
  const bool is_one_key = !query.key.empty() && !query.prefix && (query.kind.empty() || query.kind == coord::kKeyKind);
  const coord::Machine* machine = is_one_key && !query.after ? manager_.LocalMachine(query.group) : nullptr;
  const KeyVersions versions = machine == nullptr ? KeyVersions() : machine->VersionsOf(query.key, kKeyVersionsMax);
  if (journal_ == nullptr) return reply(spaces::forwarding::Encode(journal::Page(), versions));
  journal_->Read(query, [reply, versions](const Result<journal::Page>& page) {
    if (!page.ok()) return reply(page.status());
    reply(spaces::forwarding::Encode(*page, versions));
  });
}

}  // namespace quorate::server
