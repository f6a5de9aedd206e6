#include "redis_compat/connections/monitors.h"

namespace cloakroom {

void Monitors::Add(Connection& connection) {
  if (connection.client.options.monitor) return;
  connection.client.options.monitor = true;
  monitors_.push_back(&connection);
}

void Monitors::Feed(std::string_view line) {
  std::erase_if(monitors_, [](const Connection* each) { return !each->client.options.monitor; });
  for (Connection* const monitor : monitors_) {
    if (monitor->queue == Connection::Queue::kClosed ||
        !iteration_.replies().AdmitMessage(*monitor, line.size()))
      continue;
    monitor->output.Writer(iteration_.replies().pool()).append(line);
    iteration_.replies().NeedsFlush(*monitor);
    iteration_.replies().CheckOutputLimit(*monitor);
  }
}

}  // namespace cloakroom
