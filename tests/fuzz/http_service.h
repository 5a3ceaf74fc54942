// An HttpService for the targets that speak HTTP: what is posted is answered in pieces, and every websocket is taken.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/http/http_server.h"

namespace quorate::fuzz {

struct InPieces final : net::HttpHandler {
  explicit InPieces(int* open) : open_(open) { ++*open_; }
  void OnDone() override { --*open_; }
  int* open_;
};

// Answers each line with two, until one begins with a "q".
struct ByLines final : net::HttpHandler {
  ByLines(int* open, net::HttpExchange* exchange) : open_(open), exchange_(exchange) { ++*open_; }
  void OnBody(std::string_view line) override {
    exchange_->Write(std::string(line));
    exchange_->Write(std::string(500, 'x'));
    if (line.starts_with('q')) exchange_->End();
  }
  void OnDone() override { --*open_; }
  int* open_;
  net::HttpExchange* exchange_;
};

struct HttpEcho final : net::HttpService {
  void Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) override {
    done({.status = 200, .body = request.target + request.body});
  }
  std::unique_ptr<net::HttpHandler> OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) override {
    if (request.method != "POST") return nullptr;
    if (request.goes_on) return std::make_unique<ByLines>(&open, &exchange);
    exchange.Begin({.status = 200});
    exchange.Write(request.body);
    exchange.Write(std::string(500, 'x'));
    exchange.End();
    return std::make_unique<InPieces>(&open);
  }
  std::optional<net::HttpHeaders> AcceptWebSocket(const net::HttpRequest&) override { return net::HttpHeaders(); }
  int open = 0;
};

}  // namespace quorate::fuzz
