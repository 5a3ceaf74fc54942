#include "toolkit/output.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstdio>
#include <string>
#include <vector>

#include "base/hex.h"
#include "toolkit/fields.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

std::string Text(const FieldDescriptor& field, const std::string& value) {
  if (field.type() != FieldDescriptor::TYPE_BYTES) return JsonString(value);
  return JsonString(Base64(value));
}

// One element of a field; `index` is -1 for a field that is not repeated.
std::string Element(const Message& message, const FieldDescriptor& field, int index) {
  const Reflection& all = *message.GetReflection();
  const bool one = index < 0;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return std::to_string(one ? all.GetInt32(message, &field) : all.GetRepeatedInt32(message, &field, index));
    case FieldDescriptor::CPPTYPE_INT64:
      return std::to_string(one ? all.GetInt64(message, &field) : all.GetRepeatedInt64(message, &field, index));
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(one ? all.GetUInt32(message, &field) : all.GetRepeatedUInt32(message, &field, index));
    case FieldDescriptor::CPPTYPE_UINT64:
      return std::to_string(one ? all.GetUInt64(message, &field) : all.GetRepeatedUInt64(message, &field, index));
    case FieldDescriptor::CPPTYPE_ENUM:
      return std::to_string(one ? all.GetEnumValue(message, &field) : all.GetRepeatedEnumValue(message, &field, index));
    case FieldDescriptor::CPPTYPE_BOOL:
      return (one ? all.GetBool(message, &field) : all.GetRepeatedBool(message, &field, index)) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_STRING:
      return Text(field, one ? all.GetString(message, &field) : all.GetRepeatedString(message, &field, index));
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return EtcdJson(one ? all.GetMessage(message, &field) : all.GetRepeatedMessage(message, &field, index));
    default:
      return "null";  // etcd's messages have no fractions
  }
}

}  // namespace

std::string EtcdJson(const Message& message) {
  const Reflection& all = *message.GetReflection();
  const auto& type = *message.GetDescriptor();
  std::string out;
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    std::string value;
    if (field.is_repeated()) {
      for (int j = 0; j < all.FieldSize(message, &field); ++j) {
        value += (j == 0 ? "[" : ",") + Element(message, field, j);
      }
      if (!value.empty()) value += ']';
    } else if (all.HasField(message, &field)) {
      value = Element(message, field, -1);
    }
    if (value.empty()) continue;
    if (!out.empty()) out += ',';
    if (const auto* oneof = field.real_containing_oneof(); oneof != nullptr) {
      out += JsonString(GoName(oneof->name())) + ":{" + JsonString(GoName(field.name())) + ":" + value + "}";
    } else {
      out += JsonString(field.name()) + ":" + value;
    }
  }
  return "{" + out + "}";
}

std::string HexEscaped(std::string_view bytes) {
  std::string out;
  const std::string digits = HexBytes(bytes);
  for (std::size_t i = 0; i < digits.size(); i += 2) out += "\\x" + digits.substr(i, 2);
  return out;
}

std::string Printable(std::string_view text) {
  const bool utf8 = IsUtf8(text);
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (utf8 && byte == 0xc2 && static_cast<unsigned char>(text[i + 1]) < 0xa0) {  // U+0080 to U+009F control, too
      out += HexEscaped(text.substr(i++, 2));
    } else if (byte < ' ' || byte == 0x7f || (byte > 0x7f && !utf8)) {
      out += HexEscaped(text.substr(i, 1));
    } else {
      out += text[i];
    }
  }
  return out;
}

void PrintLine(std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fputc('\n', stdout);
}

Format FormatOf(const ConnectionArguments& arguments) {
  if (arguments.json) return Format::kLines;
  if (arguments.write_out == "json") return Format::kEtcdJson;
  if (arguments.write_out == "simple") return Format::kSimple;
  if (arguments.write_out == "protobuf") return Format::kProtobuf;
  if (arguments.write_out == "fields") return Format::kFields;
  return Format::kPeople;
}

bool PrintMessage(const Message& message, const ConnectionArguments& arguments) {
  const Format format = FormatOf(arguments);
  if (format == Format::kEtcdJson) {
    PrintLine(EtcdJson(message));
  } else if (format == Format::kFields) {
    std::fputs(EtcdFields(message).c_str(), stdout);
  } else if (format == Format::kProtobuf) {
    const std::string bytes = message.SerializeAsString();
    std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  } else {
    return false;
  }
  return true;
}

}  // namespace quorate::cli
