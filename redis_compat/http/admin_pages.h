#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/http/http_request.h"
#include "redis_compat/http/http_response.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Serves the HTTP endpoints on admin-port:
///
///   /metrics         metrics for Prometheus
///   /healthz         200 if the process is responsive
///   /readyz          200 if clients are being served, or else 503 with the reason
///   /readyz/primary  like /readyz, but 404 if the server is ready and not a primary. HAProxy then
///                    keeps the open connections. Versions without this route also answer 404
class AdminPages {
 public:
  /// How long the metrics page is cached, which keeps frequent scrapes cheap.
  static constexpr int64_t kPageAgeMaxUs = 100'000;

  AdminPages(Clock& clock, ServerControl& server, Dispatcher& dispatcher);

  [[nodiscard]] HttpResponse Answer(const HttpRequest& request);

 private:
  [[nodiscard]] const std::string& Metrics();

  Clock& clock_;
  ServerControl& server_;
  Dispatcher& dispatcher_;
  const TimeMs started_wall_ms_;
  std::string metrics_;  // the cached page; empty until first requested
  int64_t metrics_us_ = 0;
};

}  // namespace cloakroom
