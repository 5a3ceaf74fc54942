// Path and query of a URL, as far as the plain HTTP endpoints look at them. Used within frontend/etcd. Thread rule:
// plain functions.
#pragma once

#include <string>
#include <string_view>

namespace quorate::frontend::etcd {

// The path without empty parts, "." and "..": where Go's servers send who asks for another spelling. "/v3" is a folder.
inline std::string CleanPath(std::string_view path) {
  const bool folder = path.ends_with('/');
  std::string clean;
  while (!path.empty()) {
    const std::string_view part = path.substr(0, path.find('/'));
    path.remove_prefix(part.size() < path.size() ? part.size() + 1 : part.size());
    if (part.empty() || part == ".") continue;
    if (part == "..") {
      clean.resize(clean.empty() ? 0 : clean.rfind('/'));
    } else {
      clean.append("/").append(part);
    }
  }
  return folder || clean.empty() || clean == "/v3" ? clean + "/" : clean;
}

// The first of `query`'s parameters, which is taken out of it.
inline std::string_view TakeParameter(std::string_view* query) {
  const std::string_view pair = query->substr(0, query->find('&'));
  query->remove_prefix(pair.size() < query->size() ? pair.size() + 1 : pair.size());
  return pair;
}

// Whether there is a parameter `name`.
inline bool QueryNames(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::string_view pair = TakeParameter(&query);
    if (pair.substr(0, pair.find('=')) == name) return true;
  }
  return false;
}

// Whether the first parameter `name` is `value`, as Go's URL.Query().Get says it.
inline bool QueryIs(std::string_view query, std::string_view name, std::string_view value) {
  while (!query.empty()) {
    const std::string_view pair = TakeParameter(&query);
    const std::size_t equals = pair.find('=');
    if (pair.substr(0, equals) != name) continue;
    return equals != std::string_view::npos && pair.substr(equals + 1) == value;
  }
  return false;
}

// Whether any of the parameters `name` is `value`.
inline bool QueryHas(std::string_view query, std::string_view name, std::string_view value) {
  while (!query.empty()) {
    if (QueryIs(TakeParameter(&query), name, value)) return true;
  }
  return false;
}

}  // namespace quorate::frontend::etcd
