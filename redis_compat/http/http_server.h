#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/http/http_connection.h"
#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// Listens for peers that speak HTTP. They are few: when one too many connects, the one that was
/// silent for longest is disconnected, so that idle peers keep nobody out.
class HttpServer {
 public:
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
    HttpLimits limits{};
  };
  /// `answer` is called between turns. Clients wait while it works.
  HttpServer(const Env& env, size_t connections_max, AnswerHttp answer);
  HttpServer(const Env& env, size_t connections_max, HandleHttp answer);

  /// Listens at `host`. If it begins with "-", the machine need not have that address.
  ///   errors  those of Network::Listen
  [[nodiscard]] Result<void> Listen(std::string_view host, uint16_t port);
  [[nodiscard]] Result<void> Listen(const ListenAddress& address);

  /// The port of the last Listen. Precondition: that has succeeded.
  [[nodiscard]] uint16_t port() const { return listeners_.back()->port(); }
  [[nodiscard]] size_t connected() const { return connections_.size(); }

 private:
  void Accept(StreamPtr stream);
  void RemoveClosed();

  Env env_;
  const size_t connections_max_;
  HandleHttp answer_;
  std::unique_ptr<Timer> removal_;  // a connection cannot be destroyed from one of its own events
  std::vector<std::unique_ptr<HttpConnection>> connections_;
  std::vector<ListenerPtr> listeners_;
};

}  // namespace cloakroom
