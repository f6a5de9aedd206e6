// A listener when the system has no descriptors or memory for another peer. The test simulates
// that.

#include <arpa/inet.h>
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "store/uv/uv_network.h"

namespace {

int shortage = 0;  // what accept4 answers; 0: as the system does
int accepts = 0;

}  // namespace

extern "C" int accept4(int fd, sockaddr* address, socklen_t* size, int flags) {
  ++accepts;
  if (shortage != 0) {
    errno = shortage;
    return -1;
  }
  using Accept = int (*)(int, sockaddr*, socklen_t*, int);
  static const auto kReal = reinterpret_cast<Accept>(dlsym(RTLD_NEXT, "accept4"));
  return kReal(fd, address, size, flags);
}

namespace cloakroom {
namespace {

int ConnectTo(uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  return fd;
}

// The listener must not try all the time, because the loop has to serve the connected peers.
TEST(UvListenerTest, WithoutADescriptorPeersWaitAndTheLoopSleeps) {
  for (const int error : {EMFILE, ENFILE, ENOBUFS, ENOMEM}) {
    UvLoop loop;
    UvNetwork network(loop);
    ListenAddress address;
    address.host = "127.0.0.1";
    StreamPtr stream;
    const Result<ListenerPtr> listener =
        network.Listen(address, [&stream](StreamPtr accepted) { stream = std::move(accepted); });
    ASSERT_TRUE(listener.has_value());
    shortage = error;
    accepts = 0;
    const int peer = ConnectTo((*listener)->port());
    while (accepts == 0) loop.RunOnce();
    bool woken = false;
    const std::unique_ptr<Timer> timer = loop.MakeTimer([&] { woken = true; });
    timer->Start(30);
    while (!woken) loop.RunOnce();
    EXPECT_LE(accepts, 2) << "it asks ten times a second";
    EXPECT_EQ(stream, nullptr);
    shortage = 0;
    while (stream == nullptr) loop.RunOnce();
    close(peer);
  }
}

}  // namespace
}  // namespace cloakroom
