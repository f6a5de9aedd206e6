#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/crc32c.h"
#include "store/cluster/topology/register_message.h"
#include "store/cluster/topology/vote_file.h"

// Decodes any bytes as a topology, a message between nodes, or a voter's file. What was decoded
// must be the same after it is encoded and decoded again. The first byte chooses the form.
// Checksums, which no fuzzer guesses, are mended.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size == 0) return 0;
  std::string input(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 4) {
    case 0:
      if (const auto document = DecodeTopology(input)) {
        const auto again = EncodeTopology((*document)->topology);
        CHECK(again && (*DecodeTopology((*again)->bytes))->topology == (*document)->topology);
      }
      break;
    case 1: {
      const auto kind = static_cast<NodeMessageKind>(data[0] / 4);
      if (kind == NodeMessageKind::kAddresses) {
        if (const auto addresses = DecodeAddresses(input))
          CHECK(*DecodeAddresses(EncodeAddresses(*addresses)) == *addresses);
      } else if (const auto message = DecodeRegisterPayload(kind, input)) {
        const auto again = DecodeRegisterPayload(kind, EncodeRegisterPayload(*message));
        CHECK(again && again->ballot == message->ballot && again->other == message->other &&
              again->version == message->version && !again->document == !message->document);
      }
      break;
    }
    case 2:
      if (input.size() > 8) {
        StoreInt(input.data(), static_cast<uint32_t>(input.size()));
        StoreInt(input.data() + 4, Crc32c(std::string_view(input).substr(8)));
      }
      if (const auto message = DecodeNodeMessage(input)) {
        CHECK(message->version != kNodeProtocol || EncodeNodeMessage(*message) == input);
      }
      break;
    default:
      if (input.size() > 20) {
        StoreInt(input.data() + 12, static_cast<uint32_t>(input.size()));
        const std::string_view summed = std::string_view(input).substr(0, input.size() - 4);
        StoreInt(input.data() + input.size() - 4, Crc32c(summed));
      }
      if (const auto stored = DecodeVote(input)) {
        const auto again = DecodeVote(EncodeVote(stored->vote, stored->serial));
        CHECK(again && again->vote.promised == stored->vote.promised &&
              again->vote.node == stored->vote.node);
      }
  }
  return 0;
}
