#include "server/console/files.h"

#include <string>

namespace quorate::server::console {

net::HttpResponse FileResponse(std::string_view name) {
  for (const EmbeddedFile& file : EmbeddedFiles()) {
    if (file.name != name) continue;
    const std::string type = name.ends_with(".js") ? "javascript" : name.ends_with(".css") ? "css" : "html";
    return {.content_type = "text/" + type + "; charset=utf-8", .body = std::string(file.text)};
  }
  return {.status = 404, .body = "404 page not found\n"};
}

}  // namespace quorate::server::console
