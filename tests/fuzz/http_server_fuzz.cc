// Any bytes that a peer sends, torn anywhere, must get the same answers as in one piece; nothing
// crashes. The first byte says where to tear.

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/http/http_server.h"
#include "store/base/check.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

constexpr uint16_t kPort = 80;

std::string AnswersTo(std::string_view input, size_t piece_bytes) {
  ManualClock clock;
  SimNetwork network(clock);
  HttpServer server({clock, network, network}, 1, [](const HttpRequest& request) {
    HttpResponse response;
    response.body = request.method + " " + request.path;
    return response;
  });
  CHECK(server.Listen("*", kPort).has_value());
  const SimPeerPtr peer = network.Connect(kPort);
  std::string answers;
  for (size_t at = 0; at < input.size(); at += piece_bytes) {
    peer->Send(input.substr(at, piece_bytes));
    network.Settle();
    answers += peer->Take();
  }
  network.Pass(HttpConnection::kPatienceMs + 10);
  CHECK(peer->closed);
  return answers;
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2 || size > cloakroom::kHttpHeadBytesMax) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  CHECK(cloakroom::AnswersTo(input, data[0] + 1) == cloakroom::AnswersTo(input, input.size()));
  return 0;
}
