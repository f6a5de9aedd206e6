// Fuzzes the reader of control messages, which must give the same result however its input is split
// into chunks. The first input byte sets the chunk size.

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "redis_compat/forwarding/control_reader.h"
#include "store/base/check.h"

namespace {

auto ReadInPieces(std::string_view bytes, size_t piece_bytes) {
  std::vector<std::tuple<char, uint64_t, std::string>> messages;
  cloakroom::ControlReader reader;
  for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
    for (std::string_view piece = bytes.substr(at, piece_bytes); !piece.empty();) {
      if (reader.KindOf(piece.front()) == 0)
        piece.remove_prefix(1);
      else if (const auto message = reader.Read(piece))
        messages.emplace_back(message->kind, message->number, message->bytes);
    }
  }
  return messages;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  CHECK(ReadInPieces(bytes, size_t{1} + data[0]) == ReadInPieces(bytes, bytes.size()));
  return 0;
}
