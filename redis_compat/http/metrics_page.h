#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/http/metrics_text.h"

namespace cloakroom {

/// Where metrics come from.
struct MetricsSource {
  ServerControl& server;
  Dispatcher& dispatcher;
  TimeMs started_wall_ms = 0;
  bool ready = false;
};

/// What Prometheus gets: all metrics. While a slow script is under way, those of keys, sessions and
/// memory are left out, because nothing else may use the shard.
///   old  the page before, whose memory is used again
[[nodiscard]] std::string MetricsPage(const MetricsSource& source, std::string old);

// The parts of the page.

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
