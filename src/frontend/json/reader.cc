#include "frontend/json/reader.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/base64.h"

namespace quorate::frontend::json {
namespace {

using google::protobuf::EnumDescriptor;
using google::protobuf::EnumValueDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

constexpr std::uint32_t kNone = 0;  // the first node is nobody's field

std::string_view KindName(Kind kind) {
  switch (kind) {
    case Kind::kNull:
      return "null";
    case Kind::kFalse:
    case Kind::kTrue:
      return "bool";
    case Kind::kNumber:
      return "number";
    case Kind::kString:
      return "string";
    case Kind::kArray:
      return "array";
    case Kind::kObject:
      return "object";
  }
  return "value";
}

// Go's name of the type: package.Outer_Inner.
std::string TypeName(const EnumDescriptor& type) {
  const std::string& package = type.file()->package();
  std::string name = type.full_name().substr(package.empty() ? 0 : package.size() + 1);
  std::replace(name.begin(), name.end(), '.', '_');
  return package + "." + name;
}

std::string_view Inside(std::string_view quoted) {
  return quoted.substr(1, quoted.size() - 2);
}

class Reader {
 public:
  Reader(const Document& document, std::string* error, const OnUnknownField& on_unknown)
      : document_(document), error_(*error), on_unknown_(on_unknown) {}

  bool ReadObject(const Node& node, Message* message, int depth) {
    if (node.kind == Kind::kNull) return true;
    if (node.kind != Kind::kObject) return CannotBe(KindName(node.kind), "map[string]json.RawMessage");
    if (depth == 0) return Fail("exceeded max depth");
    const std::vector<std::uint32_t> chosen = Choose(node, *message->GetDescriptor());
    if (!refusal_.ok()) return Fail(refusal_.message());
    // Members of a oneof come after all others, as in Go's structs.
    for (const bool of_oneof : {false, true}) {
      for (std::size_t i = 0; i < chosen.size(); ++i) {
        const FieldDescriptor* field = message->GetDescriptor()->field(static_cast<int>(i));
        if (chosen[i] == kNone || (field->containing_oneof() != nullptr) != of_oneof) continue;
        if (!ReadField(document_.nodes[chosen[i]], *field, message, depth)) return false;
      }
    }
    return true;
  }

 private:
  bool Fail(std::string error) {
    error_ = std::move(error);
    return false;
  }
  bool CannotBe(std::string_view what, std::string_view type) {
    return Fail("json: cannot unmarshal " + std::string(what) + " into Go value of type " + std::string(type));
  }
  const Node* First(const Node& container) const { return &container + 1; }
  const Node* End(const Node& container) const { return document_.nodes.data() + container.next; }
  const Node* Next(const Node& node) const { return document_.nodes.data() + node.next; }

  // For each field of the type the node of its value: the last one given, the camelCase name before the other.
  std::vector<std::uint32_t> Choose(const Node& object, const google::protobuf::Descriptor& type) {
    std::vector<std::uint32_t> chosen(static_cast<std::size_t>(type.field_count()), kNone);
    std::vector<bool> camel(chosen.size());
    for (const Node* key = First(object); key != End(object); key = Next(*Next(*key))) {
      const std::string_view quoted = document_.TextOf(*key);
      const bool plain = quoted.find('\\') == std::string_view::npos;
      const std::string unescaped = plain ? std::string() : Unescape(quoted);
      const std::string_view name = plain ? Inside(quoted) : std::string_view(unescaped);
      bool known = false;
      for (std::size_t i = 0; i < chosen.size(); ++i) {
        const FieldDescriptor& field = *type.field(static_cast<int>(i));
        const bool is_camel = field.json_name() == name;
        known = known || is_camel || field.name() == name;
        if (!is_camel && (field.name() != name || camel[i])) continue;
        camel[i] = is_camel;
        chosen[i] = static_cast<std::uint32_t>(Next(*key) - document_.nodes.data());
        break;
      }
      if (!known && on_unknown_ && refusal_.ok()) refusal_ = on_unknown_(type.full_name(), name, IsEmpty(*Next(*key)));
    }
    return chosen;
  }

  bool IsEmpty(const Node& node) const {
    if (node.kind == Kind::kArray || node.kind == Kind::kObject) return First(node) == End(node);
    const std::string_view text = document_.TextOf(node);
    if (node.kind == Kind::kString) return text == R"("")" || text == R"("0")";  // 64-bit numbers are quoted.
    if (node.kind != Kind::kNumber) return node.kind != Kind::kTrue;
    return text.substr(0, text.find_first_of("eE")).find_first_of("123456789") == std::string_view::npos;
  }

  bool ReadField(const Node& node, const FieldDescriptor& field, Message* message, int depth) {
    const Reflection& reflection = *message->GetReflection();
    const bool is_message = field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
    if (!field.is_repeated()) {
      if (!is_message) return ReadScalar(node, field, message);
      return node.kind == Kind::kNull || ReadObject(node, reflection.MutableMessage(message, &field), depth - 1);
    }
    if (node.kind == Kind::kNull) return true;
    if (node.kind != Kind::kArray) return CannotBe(KindName(node.kind), "[]json.RawMessage");
    for (const Node* element = First(node); element != End(node); element = Next(*element)) {
      const bool read = is_message ? ReadObject(*element, reflection.AddMessage(message, &field), depth - 1)
                                   : ReadScalar(*element, field, message);
      if (!read) return false;
    }
    return true;
  }

  bool ReadScalar(const Node& node, const FieldDescriptor& field, Message* message) {
    const Reflection& reflection = *message->GetReflection();
    const auto put = [&](auto value, auto set, auto add) {
      const auto store = field.is_repeated() ? add : set;
      (reflection.*store)(message, &field, std::move(value));
      return true;
    };
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_INT64: {
        std::int64_t value = 0;
        return ReadNumber(node, "int64", &value) && put(value, &Reflection::SetInt64, &Reflection::AddInt64);
      }
      case FieldDescriptor::CPPTYPE_UINT64: {
        std::uint64_t value = 0;
        return ReadNumber(node, "uint64", &value) && put(value, &Reflection::SetUInt64, &Reflection::AddUInt64);
      }
      case FieldDescriptor::CPPTYPE_INT32: {
        std::int32_t value = 0;
        return ReadNumber(node, "int32", &value) && put(value, &Reflection::SetInt32, &Reflection::AddInt32);
      }
      case FieldDescriptor::CPPTYPE_UINT32: {
        std::uint32_t value = 0;
        return ReadNumber(node, "uint32", &value) && put(value, &Reflection::SetUInt32, &Reflection::AddUInt32);
      }
      case FieldDescriptor::CPPTYPE_BOOL: {
        if (node.kind == Kind::kNumber || node.kind >= Kind::kString) return CannotBe(KindName(node.kind), "bool");
        return put(node.kind == Kind::kTrue, &Reflection::SetBool, &Reflection::AddBool);
      }
      case FieldDescriptor::CPPTYPE_ENUM: {
        int value = 0;
        return ReadEnum(node, *field.enum_type(), &value) &&
               put(value, &Reflection::SetEnumValue, &Reflection::AddEnumValue);
      }
      case FieldDescriptor::CPPTYPE_STRING: {
        std::string value;
        const bool bytes = field.type() == FieldDescriptor::TYPE_BYTES;
        return (bytes ? ReadBytes(node, &value) : ReadString(node, &value)) &&
               put(std::move(value), &Reflection::SetString, &Reflection::AddString);
      }
      default:
        return Fail("the field " + field.full_name() + " is of a type that has no JSON here");
    }
  }

  // The number may stand in a string, then with what may stand around a number in a text.
  template <class Integer>
  bool ReadNumber(const Node& node, std::string_view type, Integer* value) {
    if (node.kind != Kind::kString) return ReadPlainNumber(node, document_.TextOf(node), type, value);
    Document inner{Inside(document_.TextOf(node)), {}};
    if (!ScanWhole(&inner, &error_)) return false;
    return ReadPlainNumber(inner.nodes.front(), inner.TextOf(inner.nodes.front()), type, value);
  }
  template <class Integer>
  bool ReadPlainNumber(const Node& node, std::string_view text, std::string_view type, Integer* value) {
    if (node.kind == Kind::kNull) return true;
    if (node.kind != Kind::kNumber) return CannotBe(KindName(node.kind), type);
    const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), *value);
    if (code == std::errc() && end == text.data() + text.size()) return true;
    return CannotBe("number " + std::string(text), type);
  }

  bool ReadEnum(const Node& node, const EnumDescriptor& type, int* value) {
    if (node.kind != Kind::kString) return ReadPlainNumber(node, document_.TextOf(node), TypeName(type), value);
    const std::string name(Inside(document_.TextOf(node)));
    const EnumValueDescriptor* named = type.FindValueByName(name);
    if (named == nullptr) return Fail("unknown value " + Quoted(name) + " for enum " + TypeName(type));
    *value = named->number();
    return true;
  }

  bool ReadString(const Node& node, std::string* value) {
    if (node.kind == Kind::kNull) return true;
    if (node.kind != Kind::kString) return CannotBe(KindName(node.kind), "string");
    *value = Unescape(document_.TextOf(node));
    return true;
  }

  bool ReadBytes(const Node& node, std::string* value) {
    if (node.kind == Kind::kNull) return true;
    if (node.kind == Kind::kString) return DecodeBase64(Unescape(document_.TextOf(node)), value, &error_);
    if (node.kind != Kind::kArray) return CannotBe(KindName(node.kind), "[]uint8");
    for (const Node* element = First(node); element != End(node); element = Next(*element)) {
      std::uint8_t byte = 0;
      if (!ReadPlainNumber(*element, document_.TextOf(*element), "uint8", &byte)) return false;
      value->push_back(static_cast<char>(byte));
    }
    return true;
  }

  const Document& document_;
  std::string& error_;
  const OnUnknownField& on_unknown_;
  Status refusal_;  // The first error of on_unknown_.
};

}  // namespace

bool ReadMessage(const Document& document, Message* message, std::string* error, const OnUnknownField& on_unknown) {
  return Reader(document, error, on_unknown).ReadObject(document.nodes.front(), message, kMessageDepthMax);
}

}  // namespace quorate::frontend::json
