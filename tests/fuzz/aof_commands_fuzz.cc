// The bytes of an append-only file must have the same effect in pieces of any size: the same
// commands are executed, and reading ends at the same place with the same result. The first byte
// says where to tear. What is accepted must be written as Redis writes it, and what is torn must
// become whole if the right bytes follow.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/migrate/aof_parser.h"
#include "redis_compat/migrate/aof_tail.h"
#include "redis_compat/migrate/command_stream.h"
#include "store/base/check.h"
#include "tests/fuzz/recording_target.h"

namespace cloakroom {
namespace {

std::string Read(std::string_view bytes, size_t piece_bytes) {
  RecordingTarget recorder;
  CommandStream stream(
      recorder, [] {}, CommandStream::Source::kFile);
  std::string unread;
  for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
    unread.append(bytes.substr(at, piece_bytes));
    for (bool starved = false; !starved;) {
      const Result<size_t> used = stream.Feed(unread, starved);
      if (!used)
        return recorder.text + std::to_string(stream.position()) + ": " + used.error().message;
      CHECK(*used <= unread.size());
      unread.erase(0, *used);
    }
  }
  // Bytes of an incomplete command do not count as applied.
  CHECK(stream.applied() + unread.size() <= bytes.size());
  static_cast<void>(EndsInCommands(unread));
  return recorder.text + std::to_string(stream.applied());
}

/// Whether some bytes complete the line at the end of `torn`, or the value and its line end.
bool CanContinue(const std::string& torn, size_t needed_bytes) {
  if (needed_bytes > torn.size()) return true;  // a value may have any bytes
  for (const char* end : {"\n", "\r\n", "1\r\n", "$1\r\n"}) {
    std::vector<std::string_view> args;
    if (AofParser().Next(torn + end, args)) return true;
  }
  return false;
}

void CheckSyntax(std::string_view bytes) {
  for (AofParser parser; !bytes.empty();) {
    std::vector<std::string_view> args;
    const Result<size_t> size = parser.Next(bytes, args);
    if (!size) return;
    if (*size == 0) {
      CHECK(CanContinue(std::string(bytes), parser.BytesNeeded()));
      return;
    }
    std::string written = "*" + std::to_string(args.size()) + "\r\n";
    for (const std::string_view arg : args)
      written.append("$" + std::to_string(arg.size()) + "\r\n").append(arg).append("\r\n");
    CHECK(args.empty() ? bytes[0] == '#' : bytes.substr(0, *size) == written);
    bytes.remove_prefix(*size);
  }
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  bytes = bytes.substr(0, 8000);
  cloakroom::CheckSyntax(bytes);
  CHECK(cloakroom::Read(bytes, 1 + data[0]) == cloakroom::Read(bytes, bytes.size() + 1));
  return 0;
}
