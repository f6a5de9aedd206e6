#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/http/metrics_text.h"

namespace cloakroom {

/// The inputs of the metrics page.
struct MetricsSource {
  ServerControl& server;
  Dispatcher& dispatcher;
  TimeMs started_wall_ms = 0;
  bool ready = false;
};

/// Renders all metrics for Prometheus, reusing the buffer of `old`. Omits key, session and
/// memory metrics while a slow script runs, because the script has exclusive use of the shard.
[[nodiscard]] std::string MetricsPage(const MetricsSource& source, std::string old);

// The sections of the page.

void AddProcessMetrics(const MetricsSource& source, MetricsText& text);
void AddClientMetrics(const MetricsSource& source, MetricsText& text);
void AddCommandMetrics(const MetricsSource& source, MetricsText& text);
void AddMemoryMetrics(const MetricsSource& source, MetricsText& text);
void AddKeyMetrics(const MetricsSource& source, MetricsText& text);
void AddSessionMetrics(const MetricsSource& source, MetricsText& text);
void AddDiskMetrics(const MetricsSource& source, MetricsText& text);
void AddReplicationMetrics(const MetricsSource& source, MetricsText& text);
void AddClusterMetrics(const MetricsSource& source, MetricsText& text);

}  // namespace cloakroom
