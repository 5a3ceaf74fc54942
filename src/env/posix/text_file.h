// These functions read small user-written text files and normalize them with base/text.h. They block. Error messages
// start with the path.
#pragma once

#include <string>

#include "base/quantities.h"
#include "base/text.h"
#include "env/posix/pem_file.h"

namespace quorate::env {

inline Result<std::string> ReadTextFile(const std::string& path) {
  const Result<std::string> bytes = ReadWholeFile(path);
  return bytes.ok() ? NormalizeText(*bytes, path) : Status::InvalidArgument(path + " " + bytes.status().message());
}

// Reads a file that holds exactly one word, and strips the surrounding whitespace.
inline Result<std::string> ReadTokenFile(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path);
  RETURN_IF_ERROR(text.status());
  std::string token(Trim(*text));
  if (!token.empty() && token.find_first_of(" \t\r\n") == std::string::npos) return token;
  return Status::InvalidArgument(path + " must hold the secret of a token, and nothing else");
}

}  // namespace quorate::env
