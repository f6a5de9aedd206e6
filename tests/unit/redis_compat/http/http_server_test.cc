#include "redis_compat/http/http_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

constexpr uint16_t kPort = 9121;
constexpr std::string_view kGet = "GET /a HTTP/1.1\r\nHost: x\r\n\r\n";

class HttpServerTest : public testing::Test {
 protected:
  HttpServerTest() { EXPECT_TRUE(server.Listen("127.0.0.1", kPort).has_value()); }

  std::string Ask(const SimPeerPtr& peer, std::string_view bytes) {
    peer->Send(bytes);
    network.Settle();
    return peer->Take();
  }

  ManualClock clock;
  SimNetwork network{clock};
  std::vector<std::string> asked;
  std::string body = "it is\n";
  HttpServer server{{clock, network, network}, 3, [this](const HttpRequest& request) {
                      asked.push_back(request.method + " " + request.path);
                      HttpResponse response;
                      response.body = body;
                      return response;
                    }};
};

TEST_F(HttpServerTest, AnswersAndKeepsTheConnection) {
  const SimPeerPtr peer = network.Connect(kPort);
  const std::string reply = Ask(peer, kGet);
  EXPECT_THAT(reply, StartsWith("HTTP/1.1 200 OK\r\nDate: "));
  EXPECT_THAT(reply, HasSubstr("\r\nContent-Length: 6\r\n"));
  EXPECT_THAT(reply, EndsWith("\r\n\r\nit is\n"));
  EXPECT_EQ(Ask(peer, kGet), reply);
  EXPECT_FALSE(peer->closed);
}

TEST_F(HttpServerTest, HeadGetsTheSameWithoutTheBody) {
  const SimPeerPtr peer = network.Connect(kPort);
  const std::string whole = Ask(peer, kGet);
  EXPECT_EQ(Ask(peer, "HEAD /a HTTP/1.1\r\nHost: x\r\n\r\n") + body, whole);
}

TEST_F(HttpServerTest, Http10EndsWithTheAnswer) {
  const SimPeerPtr peer = network.Connect(kPort);
  EXPECT_THAT(Ask(peer, "GET /a HTTP/1.0\r\n\r\n"), HasSubstr("\r\nConnection: close\r\n"));
  EXPECT_TRUE(peer->closed);
}

TEST_F(HttpServerTest, RequestsThatFollowAtOnceAreAnsweredInOrder) {
  const SimPeerPtr peer = network.Connect(kPort);
  peer->window_bytes = 10;  // so each answer waits until the peer has read it
  peer->Send("GET /1 HTTP/1.1\r\nHost: x\r\n\r\nGET /2 HTTP/1.1\r\nHost: x\r\n\r\nGET /3 HT");
  network.Settle();
  EXPECT_EQ(asked, std::vector<std::string>{"GET /1"}) << "the first answer was not taken yet";
  std::string all;
  for (std::string part = peer->Take(); !part.empty(); part = peer->Take()) {
    all += part;
    network.Settle();
  }
  EXPECT_EQ(asked, (std::vector<std::string>{"GET /1", "GET /2"}));
  EXPECT_THAT(all, EndsWith(body));
  EXPECT_FALSE(peer->closed);
}

// If a connection is closed with unread input, the peer may lose the answer.
TEST_F(HttpServerTest, AnAnswerReachesAPeerThatStillSends) {
  for (const std::string_view begin :
       {"PING\r\n", "POST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n"}) {
    const SimPeerPtr peer = network.Connect(kPort);
    EXPECT_THAT(Ask(peer, begin), HasSubstr("\r\nConnection: close\r\n"));
    EXPECT_EQ(Ask(peer, std::string(50'000, 'x')), "");
    EXPECT_FALSE(peer->closed);
    network.Pass(HttpConnection::kLingerMs + 10);
    EXPECT_TRUE(peer->closed);
  }
  EXPECT_EQ(server.connected(), 0U);
}

TEST_F(HttpServerTest, PeersThatEndOrBreakAreForgotten) {
  const SimPeerPtr ends = network.Connect(kPort);
  const SimPeerPtr breaks = network.Connect(kPort);
  Ask(ends, "GET /a HT");
  ends->End();
  breaks->Break();
  network.Pass(20);
  EXPECT_TRUE(ends->closed);
  EXPECT_EQ(server.connected(), 0U);
}

TEST_F(HttpServerTest, SilentPeersAreDisconnected) {
  const SimPeerPtr peer = network.Connect(kPort);
  network.Pass(HttpConnection::kPatienceMs - 10);
  Ask(peer, kGet);
  network.Pass(HttpConnection::kPatienceMs - 10);
  EXPECT_FALSE(peer->closed);
  Ask(peer, "GET");  // to send slowly does not help
  network.Pass(20);
  EXPECT_TRUE(peer->closed);
  EXPECT_EQ(server.connected(), 0U);
}

// Otherwise a few idle peers could block the health check, and the server would look dead.
TEST_F(HttpServerTest, AtTheLimitANewPeerReplacesTheOneThatIsSilentLongest) {
  std::vector<SimPeerPtr> peers;
  for (int i = 0; i < 3; ++i) {
    peers.push_back(network.Connect(kPort));
    network.Pass(10);
  }
  Ask(peers[0], kGet);
  const SimPeerPtr late = network.Connect(kPort);
  EXPECT_NE(Ask(late, kGet), "");
  EXPECT_TRUE(peers[1]->closed);
  EXPECT_FALSE(peers[0]->closed);
  EXPECT_FALSE(peers[2]->closed);
  EXPECT_EQ(server.connected(), 3U);
}

TEST_F(HttpServerTest, AnAddressWithADashMayBeAbsent) {
  network.absent_hosts = {"::1", "10.0.0.1"};
  EXPECT_TRUE(server.Listen("-::1", kPort).has_value());
  EXPECT_FALSE(server.Listen("10.0.0.1", kPort).has_value());
}

}  // namespace
}  // namespace cloakroom
