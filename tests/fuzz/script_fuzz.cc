// Any script is answered with one whole reply, in memory that has an end, and harms neither the
// next script nor the state: what it has called is checked as any client's commands are.

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/script/script_engine.h"
#include "store/base/check.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

constexpr size_t kMemoryMax = size_t{8} << 20;
constexpr int kInterruptsMax = 30;  // some 300,000 instructions
constexpr size_t kRepeatsMax = 3;

/// Calls commands on a whole shard.
class Host final : public ScriptHost {
 public:
  size_t CallFromScript(std::span<const std::string_view> words, size_t /*words_bytes*/,
                        int protocol, size_t /*room_bytes*/, std::string& out) override {
    const Command* const command = harness.registry.Resolve(Args(words));
    if (command == nullptr || (command->spec->flags & (kNoScript | kAdmin)) != 0) {
      out += "-ERR not from a script\r\n";
      return 0;
    }
    harness.UseProtocol(protocol);
    const std::string reply = harness.RunAs(harness.client(), {words.begin(), words.end()});
    out += reply.empty() ? "-ERR it waits\r\n" : reply;
    return 0;
  }
  [[nodiscard]] std::optional<bool> MayCall(
      std::span<const std::string_view> words) const override {
    if (harness.registry.Resolve(Args(words)) == nullptr) return std::nullopt;
    return true;
  }
  void LogFromScript(int /*level*/, std::string_view /*line*/) override {}
  [[nodiscard]] bool LetOthersRun() override { return ++interrupts > kInterruptsMax; }

  Harness harness{RegisterAllModules};
  int interrupts = 0;
};

/// Lua's patterns take time that grows with each repetition in them, and cannot be interrupted.
bool MatchesForLong(std::string_view script) {
  return std::count_if(script.begin(), script.end(),
                       [](char c) { return c == '-' || c == '*' || c == '+' || c == '?'; }) >
             static_cast<std::ptrdiff_t>(kRepeatsMax) &&
         (script.find("find") != script.npos || script.find("match") != script.npos ||
          script.find("gsub") != script.npos);
}

void Try(std::string_view script) {
  Host host;
  ScriptEngine engine(host, {.redis_version = "7.0.15", .memory_bytes_max = kMemoryMax});
  constexpr std::string_view kKeys[] = {"s", "h", "i"};
  constexpr std::string_view kArguments[] = {"one", "2"};
  const Result<const Script*> loaded = engine.Load(script, false);
  for (const int protocol : {2, 3}) {
    if (!loaded) break;
    host.interrupts = 0;
    std::string out;
    engine.Run(**loaded, kKeys, kArguments, protocol, out);
    CHECK(out.size() >= 3 && out.ends_with("\r\n"));
    CHECK(engine.memory_bytes() <= kMemoryMax);
  }
  host.interrupts = 0;
  const Result<const Script*> next = engine.Load("return {KEYS[1], redis.call('ECHO', 'x')}", true);
  CHECK(next.has_value());
  std::string out;
  engine.Run(**next, kKeys, kArguments, 2, out);
  CHECK(out == "*2\r\n$1\r\ns\r\n$1\r\nx\r\n");
}

}  // namespace
}  // namespace cloakroom

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view script(reinterpret_cast<const char*>(data), size);
  if (!cloakroom::MatchesForLong(script)) cloakroom::Try(script);
  return 0;
}
