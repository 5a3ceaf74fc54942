// The console's HTML, CSS and JavaScript, which the build embeds from the folder static/. The files contain no data, so
// anyone may load them. These functions may be called from any thread.
#pragma once

#include <span>
#include <string_view>

#include "net/http/http_server.h"

namespace quorate::server::console {

inline constexpr std::string_view kFilesPath = "/console/static/";
inline constexpr std::string_view kApiPath = "/console/api/";

struct EmbeddedFile {
  std::string_view name, text;
};
std::span<const EmbeddedFile> EmbeddedFiles();  // Defined in a generated source file.

// Responds with the file `name`, or with status 404.
net::HttpResponse FileResponse(std::string_view name);

}  // namespace quorate::server::console
