#include "frontend/json/writer.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstdint>
#include <utility>

#include "base/base64.h"
#include "base/json_string.h"

namespace quorate::frontend::json {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

// `index` is -1 for a field that is not repeated.
template <class Value, class Get, class GetRepeated>
Value ValueOf(const Message& message, const FieldDescriptor* field, int index, Get get, GetRepeated get_repeated) {
  const Reflection& reflection = *message.GetReflection();
  return index < 0 ? (reflection.*get)(message, field) : (reflection.*get_repeated)(message, field, index);
}

void AppendEnum(const FieldDescriptor& field, int number, std::string* out) {
  const auto* named = field.enum_type()->FindValueByNumber(number);
  if (named == nullptr) {
    out->append(std::to_string(number));
  } else {
    out->append("\"").append(named->name()).append("\"");
  }
}

void AppendText(const Message& message, const FieldDescriptor* field, int index, std::string* out) {
  const Reflection& reflection = *message.GetReflection();
  std::string scratch;
  const std::string& text = index < 0 ? reflection.GetStringReference(message, field, &scratch)
                                      : reflection.GetRepeatedStringReference(message, field, index, &scratch);
  if (field->type() != FieldDescriptor::TYPE_BYTES) return AppendJsonString(text, JsonEscaping::kGo, out);
  out->push_back('"');
  AppendBase64(text, out);
  out->push_back('"');
}

void AppendValue(const Message& message, const FieldDescriptor* field, int index, std::string* out) {
  const auto quoted = [out](const std::string& number) { out->append("\"").append(number).append("\""); };
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT64:
      return quoted(std::to_string(
          ValueOf<std::int64_t>(message, field, index, &Reflection::GetInt64, &Reflection::GetRepeatedInt64)));
    case FieldDescriptor::CPPTYPE_UINT64:
      return quoted(std::to_string(
          ValueOf<std::uint64_t>(message, field, index, &Reflection::GetUInt64, &Reflection::GetRepeatedUInt64)));
    case FieldDescriptor::CPPTYPE_INT32:
      out->append(std::to_string(
          ValueOf<std::int32_t>(message, field, index, &Reflection::GetInt32, &Reflection::GetRepeatedInt32)));
      return;
    case FieldDescriptor::CPPTYPE_UINT32:
      out->append(std::to_string(
          ValueOf<std::uint32_t>(message, field, index, &Reflection::GetUInt32, &Reflection::GetRepeatedUInt32)));
      return;
    case FieldDescriptor::CPPTYPE_BOOL:
      out->append(ValueOf<bool>(message, field, index, &Reflection::GetBool, &Reflection::GetRepeatedBool) ? "true"
                                                                                                           : "false");
      return;
    case FieldDescriptor::CPPTYPE_ENUM:
      return AppendEnum(
          *field, ValueOf<int>(message, field, index, &Reflection::GetEnumValue, &Reflection::GetRepeatedEnumValue),
          out);
    case FieldDescriptor::CPPTYPE_STRING:
      return AppendText(message, field, index, out);
    case FieldDescriptor::CPPTYPE_MESSAGE: {
      const Reflection& reflection = *message.GetReflection();
      return AppendMessage(
          index < 0 ? reflection.GetMessage(message, field) : reflection.GetRepeatedMessage(message, field, index),
          out);
    }
    default:
      out->append("null");  // floating point: etcd's API has none
  }
}

}  // namespace

void AppendMessage(const Message& message, std::string* out) {
  const Reflection& reflection = *message.GetReflection();
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  char before = '{';
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* field = type.field(i);
    const bool there =
        field->is_repeated() ? reflection.FieldSize(message, field) > 0 : reflection.HasField(message, field);
    if (!there) continue;
    out->push_back(std::exchange(before, ','));
    out->append("\"").append(field->name()).append("\":");
    if (!field->is_repeated()) {
      AppendValue(message, field, -1, out);
      continue;
    }
    out->push_back('[');
    for (int index = 0; index < reflection.FieldSize(message, field); ++index) {
      if (index > 0) out->push_back(',');
      AppendValue(message, field, index, out);
    }
    out->push_back(']');
  }
  if (before == '{') out->push_back('{');
  out->push_back('}');
}

}  // namespace quorate::frontend::json
