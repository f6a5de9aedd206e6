#pragma once

#include "store/env/network.h"
#include "store/uv/uv_loop.h"
#include "store/uv/uv_resolver.h"

namespace cloakroom {

/// TCP and Unix sockets on libuv. Must outlive pending connection attempts.
class UvNetwork final : public Network {
 public:
  explicit UvNetwork(UvLoop& loop) : loop_(loop), resolver_(loop) {}

  [[nodiscard]] Result<ListenerPtr> Listen(const ListenAddress& address,
                                           std::function<void(StreamPtr stream)> accepted) override;
  [[nodiscard]] ConnectingPtr Connect(const PeerAddress& peer,
                                      std::function<void(Result<StreamPtr>)> done) override;

 private:
  UvLoop& loop_;
  UvResolver resolver_;
};

}  // namespace cloakroom
