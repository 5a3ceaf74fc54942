#include "base/result.h"

namespace quorate {

Status::Status(StatusCode code, std::string message, Reason reason) : code_(code), reason_(reason) {
  if (!message.empty()) message_ = new std::string(std::move(message));
}

const std::string& Status::message() const {
  static const std::string& empty = *new std::string();  // Never destroyed, because other threads may outlive main.
  return message_ == nullptr ? empty : *message_;
}

const std::string* Status::CopyMessage(const std::string* message) {
  return new std::string(*message);
}

void Status::FreeMessage(const std::string* message) {
  delete message;
}

}  // namespace quorate
