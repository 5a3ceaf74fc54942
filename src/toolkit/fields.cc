#include "toolkit/fields.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <utility>

#include "etcd/rpc.pb.h"
#include "frontend/json/scanner.h"

namespace quorate::cli {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

std::string NameOf(const FieldDescriptor& field) {
  for (const auto& [wire, shown] : {std::pair("peerURLs", "PeerURL"), std::pair("clientURLs", "ClientURL"),
                                    std::pair("keys", "Key"), std::pair("alarm", "AlarmType")}) {
    if (field.name() == wire) return shown;
  }
  return GoName(field.name());
}

class Lines {
 public:
  void Add(const Message& message, const std::string& prefix) {
    if (const auto* event = dynamic_cast<const mvccpb::Event*>(&message)) return AddEvent(*event);
    const auto& type = *message.GetDescriptor();
    for (int i = 0; i < type.field_count(); ++i) {
      const FieldDescriptor& field = *type.field(i);
      if (IsShown(message, field)) AddField(message, field, prefix);
    }
    if (&type == etcdserverpb::Member::descriptor() || &type == etcdserverpb::AlarmMember::descriptor()) text_ += '\n';
  }
  std::string text() && { return std::move(text_); }

 private:
  static bool IsShown(const Message& message, const FieldDescriptor& field) {
    const bool nested = field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
    if (dynamic_cast<const etcdserverpb::WatchResponse*>(&message) != nullptr && !nested) return false;
    if (field.name() == "error") return false;
    return field.is_repeated() || !nested || message.GetReflection()->HasField(message, &field);
  }
  void AddField(const Message& message, const FieldDescriptor& field, const std::string& prefix) {
    const Reflection& all = *message.GetReflection();
    if (!field.is_repeated()) return AddValue(message, field, -1, prefix);
    if (field.name() == "roles") return AddRoles(message, field);
    for (int i = 0; i < all.FieldSize(message, &field); ++i) AddValue(message, field, i, prefix);
  }
  // All in one line.
  void AddRoles(const Message& message, const FieldDescriptor& field) {
    text_ += "\"Roles\" :";
    for (int i = 0; i < message.GetReflection()->FieldSize(message, &field); ++i) {
      text_ += " " + GoQuoted(message.GetReflection()->GetRepeatedString(message, &field, i));
    }
    text_ += '\n';
  }
  // `index` is -1 for a field that is not repeated.
  void AddValue(const Message& message, const FieldDescriptor& field, int index, const std::string& prefix) {
    const Reflection& all = *message.GetReflection();
    const bool one = index < 0;
    std::string value;
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return Add(one ? all.GetMessage(message, &field) : all.GetRepeatedMessage(message, &field, index),
                   field.name().starts_with("prev_kv") ? "Prev" : "");
      case FieldDescriptor::CPPTYPE_STRING:
        value = GoQuoted(one ? all.GetString(message, &field) : all.GetRepeatedString(message, &field, index));
        break;
      case FieldDescriptor::CPPTYPE_ENUM:
        value = all.GetEnum(message, &field)->name();
        if (field.name() == "permType") value.insert(0, 1, ' ');  // etcdctl's own
        break;
      case FieldDescriptor::CPPTYPE_BOOL:
        value = all.GetBool(message, &field) ? "true" : "false";
        break;
      case FieldDescriptor::CPPTYPE_INT64:
        value = std::to_string(all.GetInt64(message, &field));
        break;
      case FieldDescriptor::CPPTYPE_UINT64:
        value = std::to_string(all.GetUInt64(message, &field));
        break;
      default:
        value = std::to_string(all.GetUInt32(message, &field));
    }
    AddLine(prefix + NameOf(field), value);
  }
  void AddEvent(const mvccpb::Event& event) {
    AddLine("Type", mvccpb::Event::EventType_Name(event.type()));
    if (event.has_prev_kv()) Add(event.prev_kv(), "Prev");
    Add(event.kv(), "");
  }
  void AddLine(const std::string& name, const std::string& value) { text_ += "\"" + name + "\" : " + value + "\n"; }

  std::string text_;
};

}  // namespace

std::string GoName(std::string_view name) {
  if (name == "cluster_id") return "ClusterID";
  if (name == "member_id") return "MemberID";
  std::string out;
  bool upper = true;
  for (const char c : name) {
    if (c == '_') {
      upper = true;
      continue;
    }
    out += upper && c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    upper = false;
  }
  return out;
}

std::string GoQuoted(std::string_view bytes) {
  return frontend::json::Quoted(bytes);
}

std::string EtcdFields(const Message& message) {
  Lines lines;
  lines.Add(message, "");
  return std::move(lines).text();
}

}  // namespace quorate::cli
