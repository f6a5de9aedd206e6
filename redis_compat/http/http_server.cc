#include "redis_compat/http/http_server.h"

#include <algorithm>
#include <utility>

namespace cloakroom {

HttpServer::HttpServer(const Env& env, size_t connections_max, AnswerHttp answer)
    : HttpServer(
          env, connections_max,
          [at_once = std::move(answer)](const HttpRequest& request, const RespondHttp& respond) {
            respond(at_once(request));
          }) {}

HttpServer::HttpServer(const Env& env, size_t connections_max, HandleHttp answer)
    : env_(env),
      connections_max_(connections_max),
      answer_(std::move(answer)),
      removal_(env.scheduler.MakeTimer([this] { RemoveClosed(); })) {}

Result<void> HttpServer::Listen(std::string_view host, uint16_t port) {
  ListenAddress address;
  address.optional = host.starts_with('-');
  address.host = host.substr(address.optional ? 1 : 0);
  address.port = port;
  return Listen(address);
}

Result<void> HttpServer::Listen(const ListenAddress& address) {
  Result<ListenerPtr> listener =
      env_.network.Listen(address, [this](StreamPtr stream) { Accept(std::move(stream)); });
  if (listener)
    listeners_.push_back(*std::move(listener));
  else if (!address.optional || listener.error().code != Code::kUnavailable)
    return tl::unexpected(std::move(listener).error());
  return {};
}

void HttpServer::Accept(StreamPtr stream) {
  RemoveClosed();
  if (connections_.size() >= connections_max_) {
    const auto idlest = std::min_element(
        connections_.begin(), connections_.end(),
        [](const auto& a, const auto& b) { return a->since_us() < b->since_us(); });
    (*idlest)->Close();
    RemoveClosed();
  }
  connections_.push_back(
      std::make_unique<HttpConnection>(HttpConnection::Env{env_.clock, env_.scheduler, env_.limits},
                                       std::move(stream), answer_, [this] { removal_->Start(0); }));
}

void HttpServer::RemoveClosed() {
  std::erase_if(connections_, [](const auto& connection) { return connection->closed(); });
}

}  // namespace cloakroom
