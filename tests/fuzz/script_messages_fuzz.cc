// Fuzzes the messages that share scripts between nodes. An accepted message must survive an
// encoding round trip, and a node must handle it both as a request and as a reply.

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/cluster/script_exchange.h"
#include "store/base/check.h"
#include "tests/support/manual_clock.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const Result<ScriptMessage> message = DecodeScriptMessage(bytes);
  if (!message) return 0;
  const std::string again = EncodeScriptMessage(*message);
  CHECK(DecodeScriptMessage(again).value() == *message);

  ManualClock clock;
  JobTable jobs([](await::Job /*job*/) {});
  ScriptExchange node(clock);
  node.set_bytes_max(1024);
  node.Attach(1, jobs,
              {.post = [](NodeId /*to*/, NodeMessageKind /*kind*/,
                          std::string_view sent) { CHECK(DecodeScriptMessage(sent).has_value()); },
               .compiled = [](std::string_view /*sha*/) { return nullptr; }});
  Topology topology;
  topology.nodes.resize(2);
  for (const NodeId id : {NodeId{1}, NodeId{2}}) {
    topology.nodes[id - 1].id = id;
  }
  node.Learn(topology, 1);
  node.Share("return 1", false);
  for (const NodeMessageKind kind : {NodeMessageKind::kScripts, NodeMessageKind::kAskScripts}) {
    node.Step(clock.MonotonicUs());
    node.OnMessage({.kind = kind, .from = 2, .to = 1, .payload = bytes});
  }
  return 0;
}
