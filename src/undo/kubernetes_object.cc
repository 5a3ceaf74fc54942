#include "undo/kubernetes_object.h"

#include <google/protobuf/unknown_field_set.h>

#include <optional>
#include <string>

#include "frontend/consul/input.h"

namespace quorate::cli::undo {
namespace {

std::optional<std::string> MessageField(const std::optional<std::string>& message, int number) {
  google::protobuf::UnknownFieldSet fields;
  if (!message || !fields.ParseFromString(*message)) return std::nullopt;
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == number && field.type() == field.TYPE_LENGTH_DELIMITED)
      return std::string(field.length_delimited());
  }
  return std::nullopt;
}

}  // namespace

bool IsTerminatingKubernetesObject(std::string_view value) {
  // Built-in objects are protobuf: a runtime.Unknown, whose `raw` is the object.
  constexpr std::string_view kProtobufMagic("k8s\0", 4);
  if (value.starts_with(kProtobufMagic)) {
    constexpr int kRawField = 2, kMetadataField = 1, kDeletionTimestampField = 9;
    const std::optional<std::string> object = MessageField(std::string(value.substr(kProtobufMagic.size())), kRawField);
    return MessageField(MessageField(object, kMetadataField), kDeletionTimestampField).has_value();
  }

  // Custom resources are JSON.
  if (!value.starts_with('{') || value.find("\"deletionTimestamp\"") == std::string_view::npos) return false;
  frontend::consul::Input in(value);
  return in.root()["apiVersion"] && in.root()["metadata"]["deletionTimestamp"];
}

}  // namespace quorate::cli::undo
