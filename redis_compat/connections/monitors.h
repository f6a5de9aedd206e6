#pragma once

#include <string_view>
#include <vector>

#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/turn.h"

namespace cloakroom {

/// The clients that have called MONITOR. Each gets a line for every command that the server
/// executes.
class Monitors {
 public:
  explicit Monitors(Turn& turn) : turn_(turn) {}

  [[nodiscard]] bool empty() const { return monitors_.empty(); }
  void Add(Connection& connection);
  /// Forgets a connection that is about to be destroyed.
  void Remove(Connection& connection) { std::erase(monitors_, &connection); }
  /// Sends `line`, with its + and CRLF, to all. Clients that have called RESET get nothing more.
  void Feed(std::string_view line);

 private:
  Turn& turn_;
  std::vector<Connection*> monitors_;
};

}  // namespace cloakroom
