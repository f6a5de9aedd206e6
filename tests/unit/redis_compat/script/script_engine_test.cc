#include "redis_compat/script/script_engine.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {
namespace {

constexpr size_t kMemoryMax = size_t{8} << 20;

/// Replies with the words of each command, and notes what else scripts ask for.
class EchoingHost final : public ScriptHost {
 public:
  size_t CallFromScript(std::span<const std::string_view> words, size_t /*words_bytes*/,
                        int /*protocol*/, size_t /*room_bytes*/, std::string& out) override {
    if (words[0] == "FAIL") {
      out += "-CODE no\r\n";
      return 0;
    }
    out += "*" + std::to_string(words.size()) + "\r\n";
    for (const std::string_view word : words)
      out += "$" + std::to_string(word.size()) + "\r\n" + std::string(word) + "\r\n";
    return 0;
  }
  [[nodiscard]] std::optional<bool> MayCall(
      std::span<const std::string_view> words) const override {
    if (words[0] == "NOSUCH") return std::nullopt;
    return true;
  }
  void LogFromScript(int level, std::string_view line) override {
    log += std::to_string(level) + ":" + std::string(line);
  }
  [[nodiscard]] bool LetOthersRun() override { return ++interrupts > interrupts_max; }

  std::string log;
  int interrupts = 0;
  int interrupts_max = 1'000'000;
};

class ScriptEngineTest : public testing::Test {
 protected:
  std::string Run(std::string_view text, const std::vector<std::string_view>& keys = {},
                  const std::vector<std::string_view>& arguments = {}) {
    const Result<const Script*> script = engine.Load(text, false);
    if (!script) return script.error().message;
    std::string out;
    engine.Run(**script, keys, arguments, 2, out);
    return out;
  }

  EchoingHost host;
  ScriptEngine engine{host, {.redis_version = "7.0.15", .memory_bytes_max = kMemoryMax}};
};

TEST_F(ScriptEngineTest, CommandsGetTextAndNumbers) {
  EXPECT_EQ(Run("return redis.call('GET', KEYS[1], ARGV[1], 3, 0.1, 1e15, -0)", {"k"}, {"v"}),
            "*7\r\n$3\r\nGET\r\n$1\r\nk\r\n$1\r\nv\r\n$1\r\n3\r\n$19\r\n0.10000000000000001\r\n"
            "$16\r\n1000000000000000\r\n$2\r\n-0\r\n");
}

TEST_F(ScriptEngineTest, AnErrorNamesTheScriptAndTheLine) {
  const std::string sha = (*engine.Load("\nredis.call('FAIL')", false))->sha;
  EXPECT_EQ(Run("\nredis.call('FAIL')"), "-CODE no script: " + sha + ", on @user_script:2.\r\n");
  EXPECT_EQ(Run("return redis.pcall('FAIL')"), "-CODE no\r\n");
}

TEST_F(ScriptEngineTest, IsFoundByItsHashInEitherCase) {
  const Result<const Script*> script = engine.Load("return 1", true);
  ASSERT_TRUE(script.has_value());
  EXPECT_EQ((*script)->sha, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
  EXPECT_EQ(engine.Find("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB"), *script);
  EXPECT_EQ(engine.Find("e0e1"), nullptr);
  engine.Flush();
  EXPECT_EQ(engine.Find("e0e1f9fabfc9d4800c877a703b823ac0578ff8db"), nullptr);
}

// Some clients write values into the text of a script, so each text is new. These would fill the
// memory.
TEST_F(ScriptEngineTest, ForgetsOldScriptsThatWereNotLoadedToStay) {
  const std::string kept = (*engine.Load("return 'kept'", true))->sha;
  const std::string used = (*engine.Load("return 'used'", false))->sha;
  const std::string unused = (*engine.Load("return 'unused'", false))->sha;
  for (size_t i = 0; i < 2 * ScriptEngine::kUnkeptMax; ++i) {
    Run("return " + std::to_string(i));
    Run("return 'used'");
  }
  EXPECT_NE(engine.Find(kept), nullptr);
  EXPECT_NE(engine.Find(used), nullptr);
  EXPECT_EQ(engine.Find(unused), nullptr);
  EXPECT_EQ(engine.size(), ScriptEngine::kUnkeptMax + 1);
}

TEST_F(ScriptEngineTest, MemoryIsLimitedAndIsFreed) {
  const std::string reply = Run("local t = {} for i = 1, 1e9 do t[i] = {i} end");
  EXPECT_TRUE(reply.starts_with("-ERR")) << reply;
  EXPECT_NE(reply.find("not enough memory"), reply.npos) << reply;
  EXPECT_LE(engine.memory_bytes(), kMemoryMax);
  EXPECT_EQ(Run("collectgarbage() return 1"), ":1\r\n");
  EXPECT_LT(engine.memory_bytes(), kMemoryMax / 4);
}

// Making room for a script needs some memory, too.
TEST_F(ScriptEngineTest, RunsLoadedScriptsWhenScriptsFillTheMemory) {
  ASSERT_EQ(Run("return 1"), ":1\r\n");
  Run("local t = {} for i = 1, 20000 do t[i] = 'string' .. i end return 1");
  for (size_t bytes = 1 << 20; bytes > 64; bytes /= 2)
    while (engine.Load("return '" + std::string(bytes, 'x') + std::to_string(engine.size()) + "'",
                       true)) {
    }
  EXPECT_TRUE(Run("return 1") == ":1\r\n");
}

TEST_F(ScriptEngineTest, BrokenScriptsLeaveNothing) {
  for (int i = 0; i < 500; ++i)
    Run("return '" + std::string(25'000, 'x') + "' .. " + std::to_string(i) + " +");
  EXPECT_EQ(Run("return #'" + std::string(25'000, 'x') + "'"), ":25000\r\n");
}

TEST_F(ScriptEngineTest, SettingsOfTheGarbageCollectorEndWithTheScript) {
  constexpr std::string_view kWork = "for i = 1, 3e5 do local t = {i, i, i, i} end return 1";
  Run("collectgarbage('setpause', 10000000) collectgarbage('stop') return 1");
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Run(kWork), ":1\r\n");
}

TEST_F(ScriptEngineTest, AnErrorIsNotWrittenIntoALibrary) {
  EXPECT_TRUE(Run("error(redis)").starts_with("-ERR"));
  EXPECT_EQ(Run("return {tostring(redis.source), tostring(redis.line)}"),
            "*2\r\n$3\r\nnil\r\n$3\r\nnil\r\n");
}

TEST_F(ScriptEngineTest, TextsOfJsonFitIntoMemory) {
  EXPECT_NE(Run("local s = ('x'):rep(1e6) local t = {} for i = 1, 40 do t[i] = s end "
                "return #cjson.encode(t)")
                .find("not enough memory"),
            std::string::npos);
  EXPECT_NE(Run("cjson.encode_sparse_array(false, 0) return #cjson.encode({[2^30] = 1})")
                .find("not enough memory"),
            std::string::npos);
  EXPECT_EQ(Run("return #cjson.encode({('x'):rep(2e6)})"), ":2000004\r\n");
}

TEST_F(ScriptEngineTest, ARepliedTableMayHoldItselfTwice) {
  const std::string reply = Run("local t = {} t[1] = t t[2] = t return t");
  EXPECT_NE(reply.find("larger than script-memory-max"), reply.npos) << reply.substr(0, 100);
}

TEST_F(ScriptEngineTest, AnErrorHandlerCannotContinueAKilledScript) {
  host.interrupts_max = 3;
  const std::string reply =
      Run("xpcall(function() while true do end end, function() while true do end end) return 1");
  EXPECT_TRUE(reply.starts_with("-ERR Script killed by user")) << reply;
}

TEST_F(ScriptEngineTest, PcallCannotContinueAKilledScript) {
  host.interrupts_max = 3;
  const std::string reply = Run("while true do pcall(function() while true do end end) end");
  EXPECT_TRUE(reply.starts_with("-ERR Script killed by user")) << reply;
  host.interrupts = 0;
  EXPECT_EQ(Run("return 1"), ":1\r\n");
}

TEST_F(ScriptEngineTest, CompiledCodeIsNotRun) {
  EXPECT_TRUE(Run("return loadstring(string.dump(function() return 1 end)) == nil and 1") ==
              ":1\r\n");
  EXPECT_NE(Run("\x1bLua").find("Error compiling script"), std::string::npos);
}

TEST_F(ScriptEngineTest, LogsWhatItIsAskedTo) {
  EXPECT_EQ(Run("redis.log(redis.LOG_WARNING, 'low', 5)"), "$-1\r\n");
  EXPECT_EQ(host.log, "3:low 5");
}

}  // namespace
}  // namespace cloakroom
