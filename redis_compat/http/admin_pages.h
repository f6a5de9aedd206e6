#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/http/http_request.h"
#include "redis_compat/http/http_response.h"
#include "store/env/clock.h"

namespace cloakroom {

/// The pages of admin-port:
///
///   /metrics   metrics for Prometheus
///   /healthz   200: the process works
///   /readyz    200: clients are served; 503: they are not, and why
class AdminPages {
 public:
  /// How old a page of metrics may be. So peers that ask all the time cost next to nothing.
  static constexpr int64_t kPageAgeMaxUs = 100'000;

  AdminPages(Clock& clock, ServerControl& server, Dispatcher& dispatcher);

  [[nodiscard]] HttpResponse Answer(const HttpRequest& request);

 private:
  [[nodiscard]] const std::string& Metrics();

  Clock& clock_;
  ServerControl& server_;
  Dispatcher& dispatcher_;
  const TimeMs started_wall_ms_;
  std::string metrics_;  // empty: none was asked for yet
  int64_t metrics_us_ = 0;
};

}  // namespace cloakroom
