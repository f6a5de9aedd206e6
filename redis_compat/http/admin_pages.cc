#include "redis_compat/http/admin_pages.h"

#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/http/metrics_page.h"
#include "redis_compat/http/readiness.h"

namespace cloakroom {
namespace {

bool HasPrimaryRole(const ServerControl& server) {
  if (server.cluster == nullptr) return !server.replication.status().is_replica;
  const Topology* const topology = server.cluster->topology();
  const NodeId self = server.cluster->self();
  const TopologyShard* const shard = topology == nullptr ? nullptr : topology->ShardWith(self);
  return shard != nullptr && shard->primary == self;
}

}  // namespace

AdminPages::AdminPages(Clock& clock, ServerControl& server, Dispatcher& dispatcher)
    : clock_(clock), server_(server), dispatcher_(dispatcher), started_wall_ms_(clock.WallMs()) {}

HttpResponse AdminPages::Answer(const HttpRequest& request) {
  const bool metrics = request.path == "/metrics";
  const bool primary = request.path == "/readyz/primary";
  const bool ready = primary || request.path == "/readyz";
  if (!metrics && !ready && request.path != "/healthz")
    return {.status = 404, .body = "Not found. Try /metrics, /healthz or /readyz\n"};
  if (request.method != "GET" && request.method != "HEAD")
    return {.status = 405, .allow = "GET, HEAD", .body = "Only GET and HEAD are allowed\n"};
  if (metrics) return {.content_type = kMetricsType, .body = Metrics()};
  if (!ready) return {.body = "ok\n"};
  const std::string why_not = WhyNotReady(server_, dispatcher_);
  const std::string fault = DescribeDiskFault(server_.persistence.status());
  std::string body = why_not.empty() ? "ok" : why_not;
  if (!fault.empty() && fault != why_not) body += "; " + fault;
  if (!why_not.empty()) return {.status = 503, .body = body + "\n"};
  if (primary && !HasPrimaryRole(server_)) return {.status = 404, .body = "not a primary\n"};
  return {.body = body + "\n"};
}

const std::string& AdminPages::Metrics() {
  const int64_t now_us = clock_.MonotonicUs();
  if (metrics_.empty() || now_us - metrics_us_ > kPageAgeMaxUs) {
    metrics_ = MetricsPage({.server = server_,
                            .dispatcher = dispatcher_,
                            .started_wall_ms = started_wall_ms_,
                            .ready = WhyNotReady(server_, dispatcher_).empty()},
                           std::move(metrics_));
    metrics_us_ = now_us;
  }
  return metrics_;
}

}  // namespace cloakroom
