#include "server/ports/front.h"

#include <algorithm>
#include <utility>

#include "base/json_string.h"
#include "coord/auth/certificate_scope.h"

namespace quorate::server {
namespace {

std::string WithoutNamedSeries(std::string_view metrics) {
  std::string kept;
  while (!metrics.empty()) {
    const std::string_view line = metrics.substr(0, std::min(metrics.find('\n'), metrics.size() - 1) + 1);
    const auto has = [line](std::string_view text) { return line.find(text) != std::string_view::npos; };
    const bool names_space = has("space=\"") && !has("space=\"default\"") && !has("space=\"_others\"");
    if (!names_space && !has("database=\"")) kept += line;
    metrics.remove_prefix(line.size());
  }
  return kept;
}

}  // namespace

void Front::Become(net::GrpcService* grpc, net::HttpService& http, Count count) {
  count_ = std::move(count);
  grpc_ = grpc;
  http_ = &http;
}

std::unique_ptr<net::CallHandler> Front::Open(std::string_view path, net::ServerCall& call) {
  return grpc_->Open(path, call);
}

bool Front::HasService(std::string_view service) const {
  return grpc_ != nullptr && grpc_->HasService(service);
}

std::optional<bool> Front::MayHaveRun(const Status& failed) const {
  return grpc_ == nullptr ? std::nullopt : grpc_->MayHaveRun(failed);
}

void Front::Handle(const net::HttpRequest& request, std::function<void(net::HttpResponse)> done) {
  if (hides_names_ && request.target.starts_with("/metrics") &&
      !coord::CertificateBelongsTo(request.certificate_name, "default")) {
    done = [done = std::move(done)](net::HttpResponse response) {
      response.body = WithoutNamedSeries(response.body);
      done(std::move(response));
    };
  }
  if (count_ && (request.target.starts_with("/metrics") || request.target.starts_with("/status.json"))) {
    return count_([this, asked = net::HttpRequest{request.method, request.target, {}}, done = std::move(done)] {
      http_->Handle(asked, done);
    });
  }
  const bool vitals = request.target == "/vitals" && request.method == "GET";
  if (vitals && vitals_) return done({.content_type = "application/json", .body = vitals_()});
  if (http_ != nullptr) return http_->Handle(request, std::move(done));
  if (request.target.starts_with("/livez")) return done({.body = "ok\n"});  // a long start is no reason for another
  if (passes_serializable_ && request.target.starts_with("/health") &&
      request.target.find("serializable=true") != std::string::npos) {
    return done({.content_type = "application/json", .body = R"({"health":"true","reason":""})"});
  }
  if (vitals) return done({.status = 503, .body = what_ + "\n"});
  net::HttpResponse response;
  response.status = 503;
  response.content_type = "application/json";
  response.body = R"({"health":"false","reason":)" + JsonString(what_) + "}\n";
  done(std::move(response));
}

std::unique_ptr<net::HttpHandler> Front::OpenHttp(net::HttpRequest& request, net::HttpExchange& exchange) {
  return http_ == nullptr ? nullptr : http_->OpenHttp(request, exchange);
}

std::optional<net::HttpHeaders> Front::AcceptWebSocket(const net::HttpRequest& request) {
  return http_ == nullptr ? std::nullopt : http_->AcceptWebSocket(request);
}

}  // namespace quorate::server
