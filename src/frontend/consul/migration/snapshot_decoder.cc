#include "frontend/consul/migration/snapshot_decoder.h"

#include <fmt/format.h>

#include <cmath>
#include <cstring>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "frontend/consul/migration/snapshot_format.h"
#include "frontend/consul/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/rights.h"
#include "frontend/consul/text_util.h"

// GCC inlines the library's operator delete but not its operator new, and then takes them for a mismatched pair.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"
#include <msgpack/unpack.hpp>
#pragma GCC diagnostic pop

namespace quorate::frontend::consul::migration {
namespace {

// The library allocates a list as soon as it has read the length, so a short input could otherwise take any memory.
constexpr std::size_t kPackedItemsMax = 65'536;
constexpr std::size_t kPackedDepthMax = 32;

constexpr std::pair<std::uint64_t, const char*> kSkippedKinds[] = {
    {4, "ACL tokens from before Consul 1.4"},
    {6, "network coordinates"},
    {9, "autopilot settings"},
    {12, "intentions"},
    {13, "certificate authorities"},
    {14, "certificate authorities"},
    {15, "certificate authorities"},
    {22, "configuration entries"},
    {30, "federation states"},
    {31, "system metadata"},
    {32, "virtual IPs"},
    {33, "virtual IPs"},
    {35, "peerings"},
    {38, "peerings"},
    {40, "peerings"},
    {42, "resources"},
};

std::string SkippedKindOf(std::uint64_t type) {
  for (const auto& [known, kind] : kSkippedKinds) {
    if (known == type) return kind;
  }
  return "records of type " + std::to_string(type);
}

Status MalformedState(const std::string& reason) {
  return BadRequest("quorate: cannot read the state in this snapshot: " + reason);
}

// Consul writes byte slices as strings. Other values give an empty result.
std::string_view BytesOf(const msgpack::object& value) {
  if (value.type == msgpack::type::STR) return {value.via.str.ptr, value.via.str.size};
  if (value.type == msgpack::type::BIN) return {value.via.bin.ptr, value.via.bin.size};
  return {};
}

std::span<const msgpack::object_kv> FieldsOf(const msgpack::object& value) {
  if (value.type != msgpack::type::MAP) return {};
  return {value.via.map.ptr, value.via.map.size};
}

// Returns nil if there is no such field.
msgpack::object FieldOf(const msgpack::object& record, std::string_view name) {
  for (const msgpack::object_kv& field : FieldsOf(record)) {
    if (BytesOf(field.key) == name) return field.val;
  }
  return {};
}

std::uint64_t UnsignedOf(const msgpack::object& value) {
  return value.type == msgpack::type::POSITIVE_INTEGER ? value.via.u64 : 0;
}

// kPackedDepthMax bounds the recursion.
void WriteAsJson(const msgpack::object& value, Output& out) {
  switch (value.type) {
    case msgpack::type::BOOLEAN:
      out.Bool({}, value.via.boolean);
      break;
    case msgpack::type::POSITIVE_INTEGER:
      out.Number({}, value.via.u64);
      break;
    case msgpack::type::NEGATIVE_INTEGER:
      out.Signed({}, value.via.i64);
      break;
    case msgpack::type::FLOAT32:
    case msgpack::type::FLOAT64:
      out.Raw({}, std::isfinite(value.via.f64) ? fmt::format("{}", value.via.f64) : "null");
      break;
    case msgpack::type::STR:
    case msgpack::type::BIN:
      out.Text({}, BytesOf(value));
      break;
    case msgpack::type::ARRAY:
      out.Array();
      for (const msgpack::object& item : std::span(value.via.array.ptr, value.via.array.size)) WriteAsJson(item, out);
      out.End();
      break;
    case msgpack::type::MAP:
      out.Object();
      for (const msgpack::object_kv& field : FieldsOf(value)) WriteAsJson(field.val, out.Key(BytesOf(field.key)));
      out.End();
      break;
    default:
      out.Raw({}, "null");
  }
}

// Writes a record as the HTTP API would. That differs only in the fields that hold bytes or times.
Result<std::string> ToApiJson(const msgpack::object& record) {
  if (record.type != msgpack::type::MAP) return MalformedState("a record is not a map");

  Output out;
  out.Object();
  for (const msgpack::object_kv& field : FieldsOf(record)) {
    const std::string_view name = BytesOf(field.key);
    const bool is_time = name == "CreateTime" || name == "ExpirationTime";
    out.Key(name);
    if (name == "Value" || name == "Hash") {
      out.Base64({}, BytesOf(field.val));
    } else if (is_time && !field.val.is_nil()) {
      const std::optional<std::int64_t> wall_ns = DecodeGoTime(BytesOf(field.val));
      if (!wall_ns) return MalformedState("a time has an unknown format");
      std::string time = FormatTime(*wall_ns);
      time.insert(time.size() - 1, fmt::format(".{:09}", static_cast<std::uint64_t>(*wall_ns) % kSecond));
      out.Text({}, time);
    } else {
      WriteAsJson(field.val, out);
    }
  }
  return out.Take();
}

}  // namespace

class SnapshotDecoder::Impl {
 public:
  explicit Impl(std::string datacenter) : datacenter_(std::move(datacenter)) {}

  Status Add(std::string_view bytes, ConvertedRecords* converted) {
    try {
      unpacker_.reserve_buffer(bytes.size());
      if (!bytes.empty()) std::memcpy(unpacker_.buffer(), bytes.data(), bytes.size());
      unpacker_.buffer_consumed(bytes.size());
      for (msgpack::object_handle value; unpacker_.next(value);) RETURN_IF_ERROR(TakeValue(value.get(), converted));
    } catch (const msgpack::unpack_error& error) {
      return MalformedState(error.what());
    }
    return unpacker_.message_size() > kBodyBytesMax ? MalformedState("a record has more than 16 MiB") : Status();
  }

  Status Finish(ConvertedRecords* converted) {
    if (!last_index_ || next_type_ || unpacker_.message_size() != 0) return MalformedState("it ends too early");
    for (const BindingRule& rule : RecordsIn<BindingRule>(binding_rules_)) {
      if (auth_methods_.contains(Lower(rule.auth_method))) AddRow(rule, &converted->rows);
    }
    return {};
  }

  Index last_index() const { return last_index_.value_or(0); }
  const std::map<std::string, std::uint64_t>& skipped() const { return skipped_; }

 private:
  // A record's type is a single byte, which MessagePack reads as an integer.
  Status TakeValue(const msgpack::object& value, ConvertedRecords* converted) {
    if (!last_index_) {
      const msgpack::object index = FieldOf(value, "LastIndex");
      if (index.is_nil()) return MalformedState("it has neither Consul's header nor Quorate's");
      last_index_ = UnsignedOf(index);
      return {};
    }
    if (!next_type_) {
      if (value.type != msgpack::type::POSITIVE_INTEGER) return MalformedState("a record has no type");
      next_type_ = value.via.u64;
      return {};
    }
    const std::uint64_t type = next_type_.value_or(0);
    next_type_.reset();
    return TakeRecord(type, value, converted);
  }

  Status TakeRecord(std::uint64_t type, const msgpack::object& record, ConvertedRecords* converted) {
    constexpr std::uint64_t kTypeMax = 255;
    if (type > kTypeMax) return MalformedState("a record has no type");

    using enum SnapshotRecordType;
    switch (static_cast<SnapshotRecordType>(type)) {
      case kRegistration:
        return TakeRegistration(record, converted);
      case kEntry:
        return TakeEntry(record, converted);
      case kSession:
        return Convert(RecordKind::kSession, record, converted);
      case kPreparedQuery:
        return Convert(RecordKind::kPreparedQuery, record, converted);
      case kToken:
        return Convert(RecordKind::kToken, record, converted);
      case kPolicy:
        return Convert(RecordKind::kPolicy, record, converted);
      case kRole:
        return Convert(RecordKind::kRole, record, converted);
      case kBindingRule:
      case kAuthMethod:
        return TakeLoginRecord(static_cast<SnapshotRecordType>(type) == kAuthMethod, record, converted);
      case kIndex:
        if (BytesOf(FieldOf(record, "Key")) == kBootstrapIndexName) MarkBootstrapped(converted);
        return {};
      case kLegacyAclBootstrap:
        MarkBootstrapped(converted);
        return {};
      case kLegacyAcl:
        MarkBootstrapped(converted);  // Without the skipped tokens, anyone could otherwise claim the cluster.
        break;
      case kTombstone:  // These two hold no data of clients.
      case kChunkingState:
        return {};
    }
    ++skipped_[SkippedKindOf(type)];
    return {};
  }

  void MarkBootstrapped(ConvertedRecords* converted) const {
    AddRow(Note{kBootstrapNote, "", last_index(), last_index()}, &converted->rows);
  }

  static Status Convert(RecordKind kind, const msgpack::object& record, ConvertedRecords* converted) {
    ASSIGN_OR_RETURN(const std::string json, ToApiJson(record));
    Input input(json);
    ConvertRecord(kind, input.root(), converted);
    return input.status("quorate: cannot read a record of this snapshot: ");
  }

  // A key may be any bytes, and JSON would replace those that are not UTF-8.
  static Status TakeEntry(const msgpack::object& record, ConvertedRecords* converted) {
    ConvertedRecords one;
    RETURN_IF_ERROR(Convert(RecordKind::kEntry, record, &one));
    for (Entry& entry : RecordsIn<Entry>(std::exchange(one.rows, {}))) {
      entry.key = BytesOf(FieldOf(record, "Key"));
      if (entry.key.empty()) return MalformedState("a key has no name");
      AddRow(entry, &converted->rows);
    }
    converted->Add(one);
    return {};
  }

  // The rules come before the methods, and a rule is kept only if its method is.
  Status TakeLoginRecord(bool is_method, const msgpack::object& record, ConvertedRecords* converted) {
    ConvertedRecords one;
    RETURN_IF_ERROR(Convert(is_method ? RecordKind::kAuthMethod : RecordKind::kBindingRule, record, &one));
    if (!is_method) binding_rules_.merge(std::exchange(one.rows, {}));
    for (const AuthMethod& method : RecordsIn<AuthMethod>(one.rows)) auth_methods_.insert(KeyOf(method));
    converted->Add(one);
    return {};
  }

  // Each node comes alone first, then once with each of its services, and then once with each of its checks.
  Status TakeRegistration(const msgpack::object& record, ConvertedRecords* converted) {
    ASSIGN_OR_RETURN(const std::string json, ToApiJson(record));
    Input input(json);
    const Value service = input["Service"];
    const Value check = input["Check"];
    const std::string node = ParseName(input["Node"]);
    if (node.empty()) return MalformedState("a node has no name");
    if (!input["PeerName"].Text().empty()) {
      ++skipped_["catalog entries of peers"];
      return {};
    }

    if (service) {
      if (ConvertService(node, service, converted)) kept_services_.insert(Lower(service["ID"].Text()));
    } else if (check) {
      const std::string service_id = Lower(check["ServiceID"].Text());
      if (service_id.empty() || kept_services_.contains(service_id)) ConvertCheck(check, converted);
    } else {
      kept_services_.clear();
      TakeNode(input.root(), converted);
    }
    return input.status("quorate: cannot read a catalog entry of this snapshot: ");
  }

  // Older versions of Consul store neither the datacenter nor the indexes of a node.
  void TakeNode(Value json, ConvertedRecords* converted) const {
    ConvertedRecords one;
    ConvertRecord(RecordKind::kNode, json, &one);
    for (Node& node : RecordsIn<Node>(std::exchange(one.rows, {}))) {
      if (node.datacenter.empty()) node.datacenter = datacenter_;
      if (node.create_index == 0) node.create_index = last_index();
      if (node.modify_index == 0) node.modify_index = last_index();
      AddRow(node, &converted->rows);
    }
    converted->Add(one);
  }

  const std::string datacenter_;
  msgpack::unpacker unpacker_{nullptr, nullptr, MSGPACK_UNPACKER_INIT_BUFFER_SIZE,
                              msgpack::unpack_limit(kPackedItemsMax, kPackedItemsMax, kBodyBytesMax, kBodyBytesMax,
                                                    kBodyBytesMax, kPackedDepthMax)};
  std::optional<Index> last_index_;  // Set once the header has been read.
  std::optional<std::uint64_t> next_type_;
  std::set<std::string> kept_services_;  // Of the current node.
  std::set<std::string> auth_methods_;
  Rows binding_rules_;
  std::map<std::string, std::uint64_t> skipped_;
};

SnapshotDecoder::SnapshotDecoder(std::string datacenter) : impl_(std::make_unique<Impl>(std::move(datacenter))) {}

SnapshotDecoder::~SnapshotDecoder() = default;

Status SnapshotDecoder::Add(std::string_view bytes, ConvertedRecords* converted) {
  return impl_->Add(bytes, converted);
}

Status SnapshotDecoder::Finish(ConvertedRecords* converted) {
  return impl_->Finish(converted);
}

Index SnapshotDecoder::last_index() const {
  return impl_->last_index();
}

std::string SnapshotDecoder::DescribeSkipped() const {
  std::string list;
  for (const auto& [kind, count] : impl_->skipped())
    list += (list.empty() ? "" : ", ") + kind + " (" + std::to_string(count) + ")";
  return list.empty() ? "" : "Skipped these kinds of record, which Quorate does not have: " + list + ".";
}

}  // namespace quorate::frontend::consul::migration
