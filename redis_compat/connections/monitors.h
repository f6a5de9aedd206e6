#pragma once

#include <string_view>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/iteration.h"

namespace cloakroom {

/// The clients that have called MONITOR. Each receives one line per executed command.
class Monitors {
 public:
  explicit Monitors(Iteration& iteration) : iteration_(iteration) {}

  [[nodiscard]] bool empty() const { return monitors_.empty(); }
  void Add(Connection& connection);
  /// Forgets a connection that is about to be destroyed.
  void Remove(Connection& connection) { std::erase(monitors_, &connection); }
  /// Sends `line`, which includes its + and CRLF, to all monitors that have not called RESET.
  void Feed(std::string_view line);

 private:
  Iteration& iteration_;
  std::vector<Connection*> monitors_;
};

}  // namespace cloakroom
