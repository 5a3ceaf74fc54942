#include "load/range_load.h"

#include <google/protobuf/io/coded_stream.h>

#include <boost/asio/io_context.hpp>
#include <string>
#include <utility>

#include "etcd/rpc.pb.h"
#include "load/server_link.h"
#include "net/reactor.h"

namespace quorate::cli {
namespace {

using google::protobuf::io::CodedInputStream;
using net::Reactor;

constexpr std::string_view kRangeStreamPath = "/etcdserverpb.KV/RangeStream";
constexpr std::uint64_t kConnectTimeoutNs = 5'000'000'000;
constexpr std::string_view kEverything("\0", 1);  // as key: from the first; as range_end: to the last

// Walks over the fields of an encoded message.
class Fields {
 public:
  explicit Fields(std::string_view message)
      : message_(message),
        in_(reinterpret_cast<const std::uint8_t*>(message.data()), static_cast<int>(message.size())) {}
  // False at the end, and when the message is malformed.
  bool Next() {
    const std::uint32_t tag = in_.ReadTag();
    if (tag == 0) return false;
    number = static_cast<int>(tag >> 3);
    text = {};
    value = 0;
    if ((tag & 7) == 0) return good_ = in_.ReadVarint64(&value);
    std::uint32_t size = 0;
    if ((tag & 7) != 2 || !in_.ReadVarint32(&size)) return good_ = false;
    const auto at = static_cast<std::size_t>(in_.CurrentPosition());
    if (!in_.Skip(static_cast<int>(size))) return good_ = false;
    text = message_.substr(at, size);
    return true;
  }
  bool good() const { return good_ && static_cast<std::size_t>(in_.CurrentPosition()) == message_.size(); }

  int number = 0;
  std::uint64_t value = 0;
  std::string_view text;

 private:
  const std::string_view message_;
  CodedInputStream in_;
  bool good_ = true;
};

class RangeRun final : private net::ClientCallHandler {
 public:
  explicit RangeRun(const RangeLoadOptions& options)
      : options_(options),
        reactor_(context_),
        link_(reactor_, options.endpoints, 0, kConnectTimeoutNs, [this] { OnReady(); }) {}

  Result<RangeLoadReport> Run() {
    link_.Connect();
    context_.run();
    if (!failure_.ok()) return failure_;
    return report_;
  }

 private:
  void Fail(Status status) {
    if (failure_.ok()) failure_ = std::move(status);
    context_.stop();
  }

  void OnReady() {
    if (begin_ns_ != 0) return Fail(Status::Unavailable("the connection was lost"));
    if (Status begun = usage_.Begin(options_.pids); !begun.ok()) return Fail(std::move(begun));
    begin_ns_ = Reactor::NowNs();
    BeginPass();
  }

  void BeginPass() {
    last_key_.clear();
    found_ = 0;
    expected_ = 0;
    request_.set_key(kEverything.data(), kEverything.size());
    request_.set_range_end(kEverything.data(), kEverything.size());
    request_.set_limit(options_.page);
    request_.set_revision(0);
    Ask();
  }

  void Ask() {
    const std::string_view path = options_.stream ? kRangeStreamPath : client::path::kRange;
    const auto timeout_ns = static_cast<std::uint64_t>(options_.timeout_seconds * 1e9);
    if (link_.Unary(path, request_.SerializeAsString(), this, timeout_ns) == nullptr) {
      Fail(Status::Unavailable("the connection was lost"));
    }
  }

  void OnMessage(std::string_view message) override {
    ++report_.messages;
    report_.bytes += message.size();
    if (options_.stream) {
      Fields fields(message);
      if (!fields.Next() || fields.number != etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber) {
        return Fail(Status::DataLoss("an answer cannot be read"));
      }
      message = fields.text;
    }
    const Result<RangeGlance> range = GlanceAtRange(message, last_key_);
    if (!range.ok()) return Fail(range.status());
    if (!range->ascending) return Fail(Status::DataLoss("keys do not ascend"));
    if (range->keys > 0) last_key_ = range->last_key;
    if (expected_ == 0) expected_ = range->count;  // a page counts what is left, a stream tells it at the end
    // As in a real list, all pages read the revision of the first. Otherwise concurrent writes would change the count.
    if (request_.revision() == 0) request_.set_revision(range->revision);
    found_ += range->keys;
    report_.keys += range->keys;
    more_ = range->more;
  }

  void OnDone(const net::CallEnd& end) override {
    if (!end.status.ok()) return Fail(end.status);
    if (std::exchange(more_, false) && !options_.stream) {
      request_.set_key(last_key_ + std::string(1, '\0'));
      return Ask();
    }
    if (found_ != static_cast<std::uint64_t>(expected_) || found_ == 0) {
      return Fail(Status::DataLoss("found " + std::to_string(found_) + " of " + std::to_string(expected_) + " keys"));
    }
    ++report_.passes;
    const double seconds = static_cast<double>(Reactor::NowNs() - begin_ns_) / 1e9;
    if (seconds < options_.seconds) return BeginPass();
    const Result<WindowUsage> usage = usage_.End();
    if (!usage.ok()) return Fail(usage.status());
    static_cast<WindowUsage&>(report_) = *usage;
    report_.seconds = seconds;
    context_.stop();
  }

  const RangeLoadOptions& options_;
  boost::asio::io_context context_{1};
  Reactor reactor_;
  etcdserverpb::RangeRequest request_;
  std::string last_key_;
  std::uint64_t found_ = 0;  // in this pass
  std::int64_t expected_ = 0;
  bool more_ = false;
  std::uint64_t begin_ns_ = 0;
  UsageWindow usage_;
  RangeLoadReport report_;
  Status failure_;
  ServerLink link_;
};

}  // namespace

Result<RangeGlance> GlanceAtRange(std::string_view response, std::string_view after) {
  using etcdserverpb::RangeResponse;
  RangeGlance glance;
  glance.last_key = after;
  Fields fields(response);
  while (fields.Next()) {
    if (fields.number == RangeResponse::kMoreFieldNumber) glance.more = fields.value != 0;
    if (fields.number == RangeResponse::kCountFieldNumber) glance.count = static_cast<std::int64_t>(fields.value);
    if (fields.number == RangeResponse::kHeaderFieldNumber) {
      for (Fields header(fields.text); header.Next();) {
        if (header.number == etcdserverpb::ResponseHeader::kRevisionFieldNumber)
          glance.revision = static_cast<std::int64_t>(header.value);
      }
    }
    if (fields.number != RangeResponse::kKvsFieldNumber) continue;
    Fields kv(fields.text);
    if (!kv.Next() || kv.number != mvccpb::KeyValue::kKeyFieldNumber) return Status::DataLoss("a key cannot be read");
    glance.ascending = glance.ascending && kv.text > glance.last_key;
    glance.last_key = kv.text;
    ++glance.keys;
  }
  if (!fields.good()) return Status::DataLoss("an answer cannot be read");
  return glance;
}

Result<RangeLoadReport> RunRangeLoad(const RangeLoadOptions& options) {
  return RangeRun(options).Run();
}

}  // namespace quorate::cli
