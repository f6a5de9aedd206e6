#include "client/link.h"

#include <gtest/gtest.h>
#include <sys/wait.h>

#include "tests/unit/client/canned_server.h"

namespace cloakroom {
namespace {

// The peer echoes its input, and blocks until its output is read. The request is larger than any
// socket buffer, so a client that only sends would deadlock.
TEST(LinkPipelineTest, PipelineReadsRepliesWhileItIsStillSending) {
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
  const pid_t peer = fork();
  if (peer == 0) {
    dup2(ends[0], STDIN_FILENO);
    dup2(ends[0], STDOUT_FILENO);
    _exit(execlp("cat", "cat", nullptr));
  }
  close(ends[0]);
  Link link = Link::OnSocket(ends[1]);
  constexpr size_t kBytes = 4'000'000;
  ASSERT_TRUE(link.Pipeline("$4000000\r\n" + std::string(kBytes, 'x') + "\r\n:7\r\n"));
  EXPECT_EQ(link.Next().value()->len, kBytes);
  EXPECT_EQ(link.Next().value()->integer, 7);
  shutdown(link.socket(), SHUT_RDWR);
  EXPECT_EQ(waitpid(peer, nullptr, 0), peer);
}

TEST(LinkPipelineTest, ReplyAfterATimeoutIsNotMatchedToTheNextRequest) {
  CannedServer server;
  Link link = server.Client();
  const timeval timeout{.tv_sec = 0, .tv_usec = 1};
  ASSERT_EQ(setsockopt(link.socket(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout), 0);
  EXPECT_FALSE(link.Next());
  server.WillReply("+OK\r\n");
  EXPECT_FALSE(link.Pipeline("PING\r\n"));
  EXPECT_FALSE(link.Next());
  EXPECT_FALSE(link.has_protocol_error());
}

}  // namespace
}  // namespace cloakroom
