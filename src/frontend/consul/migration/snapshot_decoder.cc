#include "frontend/consul/migration/snapshot_decoder.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>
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

// The types of the records that Consul creates by itself: network coordinates, autopilot's settings, certificate
// authorities, federation states, system metadata, virtual IPs, and what it derives from services and peerings.
constexpr std::uint64_t kGeneratedTypes[] = {6, 9, 13, 14, 15, 21, 30, 31, 32, 33, 34, 38, 40};

msgpack::unpack_limit PackedLimits() {
  return {kPackedItemsMax, kPackedItemsMax, kBodyBytesMax, kBodyBytesMax, kBodyBytesMax, kPackedDepthMax};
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

std::string TextOf(const msgpack::object& record, std::string_view name) {
  return std::string(BytesOf(FieldOf(record, name)));
}

// The record is a byte string that holds two packed values: the entry's kind, and a request with the entry.
// Throws msgpack::unpack_error if they are malformed.
std::string NameOfConfigEntry(const msgpack::object& record) {
  const std::string_view bytes = BytesOf(record);
  std::size_t offset = 0;
  const auto next = [&] {
    return msgpack::unpack(bytes.data(), bytes.size(), offset, nullptr, nullptr, PackedLimits());
  };
  const msgpack::object_handle kind = next();
  const msgpack::object_handle request = next();
  return std::string(BytesOf(kind.get())) + "/" + TextOf(FieldOf(request.get(), "Entry"), "Name");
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

  // Any node may be registered under another datacenter, so the destination's name is right if one node has it.
  DatacenterSettings source() const {
    const bool matches = has_local_node_ || other_datacenter_.empty();
    return {.name = matches ? datacenter_ : other_datacenter_, .has_acls = has_tokens_};
  }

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
        has_tokens_ = true;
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
        has_tokens_ = true;
        MarkBootstrapped(converted);  // Without the dropped tokens, anyone could otherwise claim the cluster.
        converted->dropped["tokens: all from before Consul 1.4"].push_back(TextOf(record, "Name"));
        return {};
      case kIntention:
        converted->dropped[kDroppedIntentions].push_back(TextOf(record, "SourceName") + " => " +
                                                         TextOf(record, "DestinationName"));
        return {};
      case kConfigEntry:
        converted->dropped[kDroppedConfigEntries].push_back(NameOfConfigEntry(record));
        return {};
      case kPeering:
        converted->dropped[kDroppedPeerings].push_back(TextOf(record, "Name"));
        return {};
      case kTombstone:  // These two hold no data of clients.
      case kChunkingState:
        return {};
    }
    if (std::ranges::count(kGeneratedTypes, type) == 0 && unknown_types_.insert(type).second)
      converted->dropped["records that Quorate does not know"].push_back("all of type " + std::to_string(type));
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
      if (!service && !check)
        converted->dropped["nodes: all that come from a peer, with their services"].push_back(node);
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
  void TakeNode(Value json, ConvertedRecords* converted) {
    ConvertedRecords one;
    ConvertRecord(RecordKind::kNode, json, &one);
    for (Node& node : RecordsIn<Node>(std::exchange(one.rows, {}))) {
      if (node.datacenter.empty()) node.datacenter = datacenter_;
      if (node.datacenter == datacenter_) {
        has_local_node_ = true;
      } else if (other_datacenter_.empty()) {
        other_datacenter_ = node.datacenter;
      }
      if (node.create_index == 0) node.create_index = last_index();
      if (node.modify_index == 0) node.modify_index = last_index();
      AddRow(node, &converted->rows);
    }
    converted->Add(one);
  }

  const std::string datacenter_;
  msgpack::unpacker unpacker_{nullptr, nullptr, MSGPACK_UNPACKER_INIT_BUFFER_SIZE, PackedLimits()};
  std::optional<Index> last_index_;  // Set once the header has been read.
  std::optional<std::uint64_t> next_type_;
  std::set<std::string> kept_services_;  // Of the current node.
  std::set<std::string> auth_methods_;
  Rows binding_rules_;
  std::set<std::uint64_t> unknown_types_;
  std::string other_datacenter_;  // Of the first node that is not in datacenter_.
  bool has_local_node_ = false, has_tokens_ = false;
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

DatacenterSettings SnapshotDecoder::source() const {
  return impl_->source();
}

}  // namespace quorate::frontend::consul::migration
