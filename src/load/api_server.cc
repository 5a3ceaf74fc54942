#include "load/api_server.h"

#include <algorithm>
#include <utility>

#include "base/prefix.h"
#include "base/time_units.h"
#include "load/stamp.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kApiCallTimeoutNs = 60 * kSecond;

}  // namespace

// Deletes itself when its call ends.
class SimulatedApiServer::UnaryCall final : public net::ClientCallHandler {
 public:
  UnaryCall(SimulatedApiServer& server, std::function<void(std::string_view)> done)
      : server_(server), done_(std::move(done)) {}

  void OnMessage(std::string_view message) override { message_ = message; }
  void OnDone(const net::CallEnd& end) override {
    const std::unique_ptr<UnaryCall> self(this);
    --server_.calls_in_flight_;
    if (!end.status.ok()) return server_.Fail(end.status);
    if (!server_.closing_) done_(message_);
  }

 private:
  SimulatedApiServer& server_;
  const std::function<void(std::string_view)> done_;
  std::string message_;
};

class SimulatedApiServer::WatchStream final : public net::ClientCallHandler {
 public:
  WatchStream(SimulatedApiServer& server, ResourceKind kind)
      : server_(server), kind_(kind), revision_(server.watched_revisions_.at(kind)) {}

  void OnMessage(std::string_view message) override {
    if (!is_current() || !server_.Parse(message, &response_)) return;
    if (response_.canceled()) {
      const bool compacted = response_.compact_revision() != 0;
      return server_.Fail(Status::Unavailable(compacted ? "a watch fell behind a compaction"
                                                        : "a watch was canceled: " + response_.cancel_reason()));
    }
    // A progress notification promises that no event up to its revision follows.
    if (!response_.created() && response_.events().empty())
      revision_ = std::max(revision_, response_.header().revision());
    for (const mvccpb::Event& event : response_.events()) OnEvent(event);
  }

  void OnDone(const net::CallEnd& end) override {
    const std::unique_ptr<WatchStream> self(this);
    if (!is_current()) return;
    server_.watches_.at(kind_) = nullptr;
    server_.Fail(end.status.ok() ? Status::Unavailable("a watch stream ended") : end.status);
  }

  net::ClientCall* call = nullptr;

 private:
  bool is_current() const { return server_.watches_.at(kind_) == this; }

  void OnEvent(const mvccpb::Event& event) {
    const mvccpb::KeyValue& kv = event.kv();
    const mvccpb::KeyValue& previous = event.prev_kv();
    if (kv.mod_revision() <= revision_)
      return server_.Fail(Status::DataLoss("an event arrived after a later event or progress notification"));
    revision_ = kv.mod_revision();
    if ((event.type() == mvccpb::Event::PUT && !server_.traffic_.IsIntact(kind_, kv.value())) ||
        (event.has_prev_kv() && !server_.traffic_.IsIntact(kind_, previous.value())))
      return server_.Fail(Status::DataLoss("an event has a damaged value"));
    server_.hooks_.changed(kind_, revision_,
                           {kv.key(), StampOf(kv.value()), StampOf(previous.value()), previous.mod_revision()});
  }

  SimulatedApiServer& server_;
  const ResourceKind kind_;
  Revision& revision_;
  etcdserverpb::WatchResponse response_;  // Reused, so that a message needs no allocation.
};

// Deletes itself when its call ends.
class SimulatedApiServer::IdleStream final : public net::ClientCallHandler {
 public:
  explicit IdleStream(SimulatedApiServer& server) : server_(server) {}

  void OnMessage(std::string_view message) override {
    etcdserverpb::WatchResponse response;
    if (!server_.Parse(message, &response)) return;
    if (response.canceled()) server_.Fail(Status::Unavailable("an idle watch was canceled"));
    if (!response.events().empty()) server_.Fail(Status::DataLoss("an idle watch got an event"));
  }
  void OnDone(const net::CallEnd& end) override {
    const std::unique_ptr<IdleStream> self(this);
    server_.Fail(end.status.ok() ? Status::Unavailable("a watch stream ended") : end.status);
  }

 private:
  SimulatedApiServer& server_;
};

struct SimulatedApiServer::List {
  ResourceKind kind;
  std::function<void(const ListResult&)> done;
  etcdserverpb::RangeRequest request = {};
  std::int64_t remaining = 0;
  std::uint64_t fingerprint = 0;
};

SimulatedApiServer::SimulatedApiServer(net::Reactor& reactor, const KubernetesTraffic& traffic, Hooks hooks)
    : traffic_(traffic),
      hooks_(std::move(hooks)),
      channel_(reactor, {}, [this](net::ChannelState state, const Status& why) {
        if (state == net::ChannelState::kReady) hooks_.connected();
        if (state == net::ChannelState::kClosed) Fail(why);
      }) {}

SimulatedApiServer::~SimulatedApiServer() {
  closing_ = true;
}

void SimulatedApiServer::Connect(const client::Endpoint& endpoint) {
  channel_.Connect(endpoint.host, endpoint.port, endpoint.tls, endpoint.space, endpoint.token);
}

void SimulatedApiServer::Fail(const Status& status) {
  if (!closing_) hooks_.failed(status);
}

bool SimulatedApiServer::Parse(std::string_view message, google::protobuf::MessageLite* response) {
  if (response->ParseFromArray(message.data(), static_cast<int>(message.size()))) return true;
  Fail(Status::DataLoss("a response does not decode"));
  return false;
}

void SimulatedApiServer::CallEncoded(std::string_view path, std::string request,
                                     std::function<void(std::string_view)> done) {
  auto* handler = new UnaryCall(*this, std::move(done));
  ++calls_in_flight_;
  if (channel_.Unary(path, std::move(request), handler, kApiCallTimeoutNs) == nullptr)
    handler->OnDone({Status::Unavailable("the connection was lost")});
}

void SimulatedApiServer::Watch(ResourceKind kind, Revision revision) {
  watched_revisions_.at(kind) = revision;
  auto* stream = new WatchStream(*this, kind);
  watches_.at(kind) = stream;
  if (net::ClientCall* call = StartWatch(traffic_.PrefixOf(kind), revision, stream)) stream->call = call;
}

void SimulatedApiServer::WatchIdle(const std::string& prefix, Revision revision) {
  StartWatch(prefix, revision, new IdleStream(*this));
}

net::ClientCall* SimulatedApiServer::StartWatch(const std::string& prefix, Revision revision,
                                                net::ClientCallHandler* stream) {
  net::ClientCall* call = channel_.Start(client::path::kWatch, stream, 0);
  if (call == nullptr) {
    stream->OnDone({Status::Unavailable("the connection was lost")});
    return nullptr;
  }
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(prefix);
  create.set_range_end(PrefixEnd(create.key()));
  create.set_start_revision(revision + 1);
  create.set_prev_kv(true);
  create.set_progress_notify(true);
  call->Send(request.SerializeAsString());
  return call;
}

void SimulatedApiServer::RequestProgress() {
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  for (WatchStream* stream : watches_) {
    if (stream != nullptr) stream->call->Send(request.SerializeAsString());
  }
}

void SimulatedApiServer::Relist(ResourceKind kind, std::int64_t page_keys,
                                std::function<void(const ListResult&)> done) {
  if (WatchStream* stream = std::exchange(watches_.at(kind), nullptr)) stream->call->Cancel();
  const auto list = std::make_shared<List>(List{kind, std::move(done)});
  list->request.set_key(traffic_.PrefixOf(kind));
  list->request.set_range_end(PrefixEnd(list->request.key()));
  list->request.set_limit(page_keys);
  ListPage(list);
}

void SimulatedApiServer::ListPage(const std::shared_ptr<List>& list) {
  Call<etcdserverpb::RangeResponse>(
      client::path::kRange, list->request.SerializeAsString(), [this, list](const etcdserverpb::RangeResponse& page) {
        etcdserverpb::RangeRequest& request = list->request;
        if (request.revision() == 0) {
          request.set_revision(page.header().revision());
          list->remaining = page.count();
        }
        if (page.count() != list->remaining || page.kvs_size() != std::min(list->remaining, request.limit()) ||
            page.more() != (list->remaining > request.limit()))
          return Fail(Status::DataLoss("a page of a list has a wrong count"));
        for (const mvccpb::KeyValue& kv : page.kvs()) {
          if (kv.key() < request.key() || kv.mod_revision() > request.revision() ||
              !traffic_.IsIntact(list->kind, kv.value()))
            return Fail(Status::DataLoss("a page of a list has a wrong object"));
          list->fingerprint += ObjectFingerprint(kv.key(), kv.mod_revision(), StampOf(kv.value()));
          request.set_key(kv.key() + '\0');
        }
        list->remaining -= page.kvs_size();
        if (page.more()) return ListPage(list);
        Watch(list->kind, request.revision());
        list->done({request.revision(), list->fingerprint});
      });
}

}  // namespace quorate::cli
