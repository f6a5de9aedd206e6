#include "redis_compat/cluster/script_exchange.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "redis_compat/script/sha1_text.h"
#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

std::string NameOfScript(std::string_view text) {
  const Sha1Text sha = Sha1TextOf(text);
  return {sha.data(), sha.size()};
}

/// A fixture with three nodes. Their messages are delivered only when the test advances the clock.
class ScriptExchangeTest : public testing::Test {
 protected:
  struct Compiled {
    std::string text;
    uint64_t mark = 0;
  };
  struct Letter {
    NodeId from, to;
    NodeMessageKind kind;
    std::string payload;
  };

  ScriptExchangeTest() {
    topology.nodes.resize(3);
    for (NodeId id = 1; id <= 3; ++id) {
      topology.nodes[id - 1].id = id;
    }
    for (NodeId id = 1; id <= 3; ++id) Start(id);
    Pass(10);
  }

  void Start(NodeId id) {
    compiled[id].clear();
    nodes[id] = std::make_unique<ScriptExchange>(clock);
    nodes[id]->set_bytes_max(size_t{8} << 20);
    const auto post = [this, id](NodeId to, NodeMessageKind kind, std::string_view payload) {
      EXPECT_LT(payload.size(), kNodeMessageBytesMax / 2);
      ++posted;
      if (!away.contains(id) && !away.contains(to))
        mail.push_back({id, to, kind, std::string(payload)});
    };
    const auto find = [this, id](std::string_view sha) -> const std::string* {
      const auto found = compiled[id].find(std::string(sha));
      return found == compiled[id].end() ? nullptr : &found->second.text;
    };
    nodes[id]->Attach(++runs << 32, jobs, {.post = post, .compiled = find});
    nodes[id]->Learn(topology, id);
  }

  void Eval(NodeId id, const std::string& text) {
    const std::string sha = NameOfScript(text);
    nodes[id]->RecordRun(sha, text,
                         compiled[id].try_emplace(sha, Compiled{text}).first->second.mark);
  }

  void Pass(int64_t span_ms) {
    for (; span_ms > 0; --span_ms) {
      for (const Letter& each : std::exchange(mail, {}))
        nodes[each.to]->OnMessage(
            {.kind = each.kind, .from = each.from, .to = each.to, .payload = each.payload});
      for (const auto& [id, node] : nodes) {
        if (node->TakeFlush()) compiled[id].clear();
        node->Step(clock.MonotonicUs());
      }
      clock.Advance(1);
    }
  }

  /// Advances the clock until the job finishes, and returns the elapsed milliseconds.
  int64_t Await(JobId job) {
    int64_t span_ms = 0;
    for (; !jobs.OutcomeOf(job) && span_ms < 10'000; ++span_ms) Pass(1);
    return span_ms;
  }

  bool Has(NodeId id, const std::string& text) {
    const std::string* const found = nodes[id]->Find(NameOfScript(text));
    return found != nullptr && *found == text;
  }

  ManualClock clock;
  JobTable jobs{[](await::Job /*job*/) {}};
  Topology topology;
  std::map<NodeId, std::unique_ptr<ScriptExchange>> nodes;
  std::map<NodeId, std::map<std::string, Compiled>> compiled;
  std::set<NodeId> away;
  std::deque<Letter> mail;
  size_t posted = 0;
  uint64_t runs = 0;
};

TEST_F(ScriptExchangeTest, ScriptIsSharedOnlyOnItsFirstRun) {
  posted = 0;
  for (int i = 0; i < 100; ++i) Eval(1, "return 1");
  EXPECT_EQ(posted, 2U);
  Pass(1);
  EXPECT_TRUE(Has(2, "return 1") && Has(3, "return 1"));
  Eval(2, "return 1");
  nodes[3]->Share("return 1", false);
  EXPECT_EQ(posted, 2U);
}

TEST_F(ScriptExchangeTest, ScriptsOfAnySizeSurviveARollingRestart) {
  const std::string large(size_t{3} << 20, 'x');
  const std::string a_page(ScriptLibrary::kPageBytes, 'y');
  for (const std::string& text : {std::string(), large, a_page, a_page + "z"}) Eval(1, text);
  Pass(100);
  for (NodeId id = 1; id <= 3; ++id) {
    Start(id);
    Pass(100);
  }
  for (NodeId id = 1; id <= 3; ++id)
    EXPECT_TRUE(Has(id, "") && Has(id, large) && Has(id, a_page) && Has(id, a_page + "z")) << id;
}

TEST_F(ScriptExchangeTest, ScriptFromALostMessageIsFetchedInTheBackground) {
  away = {3};
  Eval(1, "return 1");
  away = {};
  Pass(3000);
  EXPECT_TRUE(Has(3, "return 1"));
}

// The node that ran the script is dead, so another node must serve the copy that it received.
TEST_F(ScriptExchangeTest, ScriptSearchEndsAtTheFirstNodeThatHasIt) {
  away = {3};
  Eval(1, "return 1");
  Pass(1);
  away = {1};
  EXPECT_LT(Await(nodes[3]->Search({NameOfScript("return 1")})), 10);
  EXPECT_TRUE(Has(3, "return 1"));
}

TEST_F(ScriptExchangeTest, ScriptSearchWaitsForADeadNodeOnlyOnce) {
  away = {3};
  EXPECT_LT(Await(nodes[1]->Search({NameOfScript("a")})), 1100);
  EXPECT_LT(Await(nodes[1]->Search({NameOfScript("b")})), 10);
}

TEST_F(ScriptExchangeTest, ScriptFlushAlsoAppliesToANodeThatWasOffline) {
  nodes[3]->Share("old", true);
  Pass(1);
  away = {3};
  Await(nodes[1]->Flush());
  Eval(2, "new");
  Start(1);
  away = {};
  Await(nodes[1]->Search({NameOfScript("old")}));
  Pass(3000);
  for (NodeId id = 1; id <= 3; ++id) EXPECT_TRUE(!Has(id, "old") && Has(id, "new")) << id;
}

TEST_F(ScriptExchangeTest, OneOffScriptsAreRateLimitedAndDoNotEvictScriptsInUse) {
  constexpr int kSeconds = 20;
  nodes[1]->Share("loaded", true);
  Eval(1, "idle");
  posted = 0;
  for (int ms = 0; ms < kSeconds * 1000; ++ms) {
    Eval(1, fmt::format("return {}", ms));
    if (ms % 10 == 0) Eval(1, "in use");
    Pass(1);
  }
  EXPECT_LT(posted, 2U * (ScriptExchange::kBurst + kSeconds * 60));
  EXPECT_TRUE(Has(2, "loaded") && Has(2, "in use"));
  EXPECT_FALSE(Has(2, "idle"));
  // Scripts that the rate limit held back can be fetched by other nodes on demand, and are
  // broadcast once the burst of scripts ends.
  for (const char* const text : {"first", "second", "third"}) Eval(1, text);
  Await(nodes[2]->Search({NameOfScript("second")}));
  EXPECT_TRUE(Has(2, "second"));
  Pass(200);
  EXPECT_TRUE(Has(3, "first") && Has(3, "third"));
}

TEST_F(ScriptExchangeTest, LoadedScriptsAreKeptWhenMemoryIsFull) {
  nodes[2]->set_bytes_max(size_t{1} << 20);
  const auto text = [](char c) { return std::string(size_t{400} << 10, c); };
  nodes[1]->Share(text('a'), true);
  Eval(1, text('b'));
  Eval(1, text('c'));
  Eval(1, std::string(size_t{2} << 20, 'd'));
  Eval(1, "last");
  Pass(100);
  EXPECT_TRUE(Has(2, text('a')) && !Has(2, text('b')) && Has(2, text('c')) && Has(2, "last"));
}

}  // namespace
}  // namespace cloakroom
