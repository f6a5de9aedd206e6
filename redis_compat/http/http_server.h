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

/// An HTTP server for a small number of peers. At the connection limit, a new peer replaces the
/// one that has been idle longest, so idle peers cannot lock others out.
class HttpServer {
 public:
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
    HttpLimits limits{};
  };
  /// `answer` runs between event-loop iterations, and blocks clients while it runs.
  HttpServer(const Env& env, size_t connections_max, AnswerHttp answer);
  HttpServer(const Env& env, size_t connections_max, HandleHttp answer);

  /// Listens on `host`. With a leading "-", the address is skipped if the machine lacks it.
  ///   errors  see Network::Listen
  [[nodiscard]] Result<void> Listen(std::string_view host, uint16_t port);
  [[nodiscard]] Result<void> Listen(const ListenAddress& address);

  /// The port bound by the last Listen, which must have succeeded.
  [[nodiscard]] uint16_t port() const { return listeners_.back()->port(); }
  [[nodiscard]] size_t connected() const { return connections_.size(); }

 private:
  void Accept(StreamPtr stream);
  void RemoveClosed();

  Env env_;
  const size_t connections_max_;
  HandleHttp answer_;
  std::unique_ptr<Timer> removal_;  // defers destruction out of a connection's own callbacks
  std::vector<std::unique_ptr<HttpConnection>> connections_;
  std::vector<ListenerPtr> listeners_;
};

}  // namespace cloakroom
