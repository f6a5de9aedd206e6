#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "tests/support/sealing_peer.h"

// Whatever a peer that has the keys seals or sends, cut anywhere and read into any space, must mean
// the same as in one piece. The first byte chooses the side and the suite, the next two the pieces
// and the space. Each step after them begins with a byte: its two low bits choose the action, and
// the others how many bytes belong to it.

namespace cloakroom {
namespace {

std::string Seen(uint8_t kind, std::string_view steps, size_t piece_bytes, size_t space_bytes) {
  SealingPeer peer(kind % 2 == 1, static_cast<uint16_t>(0x1301 + kind / 2 % 3));
  std::string bytes;
  while (!steps.empty()) {
    const auto step = static_cast<uint8_t>(steps[0]);
    const std::string_view part = steps.substr(1, step / 4);
    steps.remove_prefix(1 + part.size());
    bytes += step % 4 == 0 ? std::string(part) : peer.Seal(part);
    if (step % 4 == 1) peer.UpdateKey();
  }
  const std::string seen = peer.Deliver(bytes, piece_bytes, space_bytes);
  return seen + peer.Answer();
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size < 3) return 0;
  const std::string_view steps(reinterpret_cast<const char*>(data) + 3, size - 3);
  CHECK(Seen(data[0], steps, size_t{data[1]} + 1, size_t{data[2]} + 1) ==
        Seen(data[0], steps, SIZE_MAX, 20'000));
  return 0;
}
