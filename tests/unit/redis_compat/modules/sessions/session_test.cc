#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "store/base/hash.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

constexpr std::string_view kNoSession = "-NOSESSION no such session\r\n";
constexpr std::string_view kForeign = "0123456789abcdefghijkl";

class SessionModuleTest : public ::testing::Test {
 protected:
  /// SESSION.CREATE shop <user> <options>; returns the token.
  template <typename... Words>
  std::string Create(std::string_view user, const Words&... words) {
    return BulksIn(h.Run("SESSION.CREATE", "shop", user, words...)).at(1);
  }
  [[nodiscard]] TimeMs Now() { return h.clock.WallMs(); }
  static std::string Int(int64_t value) { return ":" + std::to_string(value) + "\r\n"; }
  /// What follows `name` in a reply of names and values, up to its end of line.
  static std::string After(const std::string& reply, std::string_view name) {
    const std::string key = Bulk(name);
    const size_t at = reply.find(key);
    if (at == std::string::npos) return "(none)";
    const size_t from = at + key.size();
    return reply.substr(from, reply.find("\r\n", from) + 2 - from);
  }
  /// A refused command answers `error` and leaves no trace in the log.
  template <typename... Words>
  void ExpectRefused(std::string_view error, const Words&... words) {
    const uint64_t records = h.Records();
    EXPECT_EQ(h.Run(words...), "-" + std::string(error) + "\r\n");
    EXPECT_EQ(h.Records(), records);
  }

  Harness h{RegisterSession, RegisterStrings, RegisterKeys,         RegisterScan,
            RegisterExpiry,  RegisterObject,  RegisterTransactions, RegisterDatabases};
};

TEST_F(SessionModuleTest, CreateAnswersItsSixValuesInOrder) {
  const std::string reply = h.Run("SESSION.CREATE", "shop", "ana");
  const std::vector<std::string> bulks = BulksIn(reply);
  ASSERT_EQ(bulks.size(), 8U);
  const std::string& token = bulks[1];
  const std::string& handle = bulks[3];
  EXPECT_EQ(token.size(), 35U);
  EXPECT_EQ(handle.size(), 16U);
  EXPECT_EQ(SlotOf(token), SlotOf("ana"));
  const std::string values = Bulk("token") + Bulk(token) + Bulk("handle") + Bulk(handle) +
                             Bulk("version") + Int(1) + Bulk("deadline") + Int(Now() + 1'800'000) +
                             Bulk("abs") + Int(Now() + 2'592'000'000) + Bulk("evicted") + "*0\r\n";
  EXPECT_EQ(reply, "*12\r\n" + values);
  h.UseProtocol(3);
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana").substr(0, 4), "%6\r\n");
}

TEST_F(SessionModuleTest, GetAnswersAllValuesInOrder) {
  const std::string token =
      Create("ana", "META", "1", "ip", "::1", "FIELDS", "2", "a", "1", "b", "");
  const TimeMs created = Now();
  h.clock.Advance(100'000);
  const std::string reply = h.Run("SESSION.GET", token);
  const std::string head = Bulk("ns") + Bulk("shop") + Bulk("user") + Bulk("ana") + Bulk("handle") +
                           Bulk(BulksIn(reply).at(5)) + Bulk("version") + Int(1) + Bulk("created") +
                           Int(created) + Bulk("seen") + Int(Now()) + Bulk("auth_at") +
                           Int(created) + Bulk("deadline") + Int(Now() + 1'800'000) + Bulk("abs") +
                           Int(created + 2'592'000'000) + Bulk("reauth") + Int(0);
  const std::string meta = Bulk("ip") + Bulk("::1");
  const std::string fields = Bulk("a") + Bulk("1") + Bulk("b") + Bulk("");
  EXPECT_EQ(reply,
            "*24\r\n" + head + Bulk("meta") + "*2\r\n" + meta + Bulk("fields") + "*4\r\n" + fields);
  EXPECT_EQ(h.Run("SESSION.GET", token, "NODATA"), "*20\r\n" + head);
  EXPECT_EQ(h.Run("SESSION.GET", token, "IFNEWER", "1"), "*20\r\n" + head);
  EXPECT_EQ(h.Run("SESSION.GET", token, "ifnewer", "0", "fields", "3", "b", "x", "b"),
            "*24\r\n" + head + Bulk("meta") + "*2\r\n" + meta + Bulk("fields") + "*2\r\n" +
                Bulk("b") + Bulk(""));
  h.UseProtocol(3);
  EXPECT_EQ(h.Run("SESSION.GET", token),
            "%12\r\n" + head + Bulk("meta") + "%1\r\n" + meta + Bulk("fields") + "%2\r\n" + fields);
  EXPECT_EQ(h.Run("SESSION.GET", "unknown"), "_\r\n");
  h.UseProtocol(2);
  EXPECT_EQ(h.Run("SESSION.GET", "unknown"), "$-1\r\n");
}

TEST_F(SessionModuleTest, MaxAuthAgeAsksForAPasswordAgain) {
  const std::string token = Create("ana");
  h.clock.Advance(60'000);
  EXPECT_EQ(After(h.Run("SESSION.GET", token, "MAXAUTHAGE", "60"), "reauth"), ":0\r\n");
  h.clock.Advance(1);
  EXPECT_EQ(After(h.Run("SESSION.GET", token, "MAXAUTHAGE", "60"), "reauth"), ":1\r\n");
  const std::string next = BulksIn(h.Run("SESSION.ROTATE", token, "REAUTH")).at(1);
  EXPECT_EQ(After(h.Run("SESSION.GET", next, "MAXAUTHAGE", "60"), "reauth"), ":0\r\n");
  const std::string visitor = BulksIn(h.Run("SESSION.ANON", "shop")).at(1);
  EXPECT_EQ(After(h.Run("SESSION.GET", visitor, "MAXAUTHAGE", "315360000"), "reauth"), ":1\r\n")
      << "a visitor has never entered a password";
}

TEST_F(SessionModuleTest, ChangesAnswerOneInteger) {
  const std::string token = Create("ana");
  EXPECT_EQ(h.Run("SESSION.SET", token, "FIELDS", "1", "n", "1"), ":2\r\n");
  EXPECT_EQ(h.Run("SESSION.INCR", token, "n", "41"), ":42\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", token, "IFVER", "2", "DEL", "1", "n"), "-VERCONFLICT 3\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", token, "DEL", "1", "n", "IFVER", "3"), ":4\r\n");
  EXPECT_EQ(h.Run("SESSION.TOUCH", token), ":1800000\r\n");
  EXPECT_EQ(h.Run("SESSION.TOUCH", token, "IDLE", "60"), ":60000\r\n");
  EXPECT_EQ(h.Run("SESSION.DESTROY", token, token, "unknown"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.DESTROY", token), ":0\r\n");
  for (const std::string& refused :
       {h.Run("SESSION.SET", token, "FIELDS", "1", "n", "1"),
        h.Run("SESSION.INCR", token, "n", "1"), h.Run("SESSION.TOUCH", token),
        h.Run("SESSION.ROTATE", token), h.Run("SESSION.PUT", "shop", token, "ana")})
    EXPECT_EQ(refused, kNoSession);
}

TEST_F(SessionModuleTest, PutAnswersVersionAndDeadline) {
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", kForeign, "ana", "IDLE", "60", "FIELDS", "1", "a", "1"),
            "*4\r\n" + Bulk("version") + ":1\r\n" + Bulk("deadline") + Int(Now() + 60'000));
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", kForeign, "ana", "NX"), "$-1\r\n");
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", "another-token-of-the-app", "", "XX"), "$-1\r\n");
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", kForeign, "bob"),
            "-USERMISMATCH the session belongs to another user\r\n");
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", kForeign, "ana", "IFVER", "7"), "-VERCONFLICT 1\r\n");
  EXPECT_EQ(h.Run("SESSION.PUT", "shop", kForeign, "ana", "IFVER", "1", "FIELDS", "0").substr(0, 4),
            "*4\r\n");
  EXPECT_EQ(After(h.Run("SESSION.GET", kForeign), "fields"), "*0\r\n");
}

TEST_F(SessionModuleTest, OldTokenAsCurrentOrExceptHidesOnlyASessionThatItsReuseEnds) {
  for (const std::string_view on_reuse : {"count", "revoke"}) {
    SCOPED_TRACE(on_reuse);
    ASSERT_EQ(h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", on_reuse).front(), '*');
    const bool survives = on_reuse == "count";
    const auto rotated = [this] {
      const std::string old = Create("ana");
      return std::pair(old, BulksIn(h.Run("SESSION.ROTATE", old)));
    };
    const auto [listed_old, listed] = rotated();
    const std::string page = h.Run("SESSION.LIST", "shop", "ana", "CURRENT", listed_old);
    EXPECT_EQ(page.find(listed.at(3)) != std::string::npos, survives);

    const auto [revoked_old, revoked] = rotated();
    EXPECT_EQ(
        h.Run("SESSION.REVOKE", "shop", "ana", "HANDLE", "1", revoked.at(3), "EXCEPT", revoked_old),
        Int(survives ? 1 : 0));
    EXPECT_EQ(h.Run("SESSION.GET", revoked.at(1)), "$-1\r\n");
  }
}

TEST_F(SessionModuleTest, ListShowsNoTokensAndMarksTheCurrent) {
  const std::string first = Create("ana", "META", "1", "agent", "Firefox");
  const TimeMs created = Now();
  h.clock.Advance(1000);
  const std::string second = Create("ana");
  const std::string reply = h.Run("SESSION.LIST", "shop", "ana", "CURRENT", first);
  EXPECT_EQ(reply.find(first), std::string::npos);
  EXPECT_EQ(reply.find(second), std::string::npos);
  EXPECT_EQ(reply.substr(0, 18), "*2\r\n$1\r\n0\r\n*2\r\n*18");
  const std::string handle = BulksIn(h.Run("SESSION.GET", first)).at(5);
  const std::string last = reply.substr(reply.rfind("*18\r\n"));
  EXPECT_EQ(last, "*18\r\n" + Bulk("handle") + Bulk(handle) + Bulk("created") + Int(created) +
                      Bulk("seen") + Int(created) + Bulk("auth_at") + Int(created) +
                      Bulk("deadline") + Int(created + 1'800'000) + Bulk("abs") +
                      Int(created + 2'592'000'000) + Bulk("meta") + "*2\r\n" + Bulk("agent") +
                      Bulk("Firefox") + Bulk("current") + ":1\r\n" + Bulk("name") +
                      Bulk("Firefox"));
  h.UseProtocol(3);
  EXPECT_EQ(h.Run("SESSION.LIST", "shop", "ana").substr(0, 17), "*2\r\n$1\r\n0\r\n*2\r\n%9");
  h.UseProtocol(2);

  const std::string page = h.Run("SESSION.LIST", "shop", "ana", "COUNT", "1");
  const std::string cursor = BulksIn(page).at(0);
  EXPECT_NE(cursor, "0");
  const auto first_handle = [this](const std::string& from) {
    return BulksIn(h.Run("SESSION.LIST", "shop", "ana", "COUNT", "1", "CURSOR", from)).at(2);
  };
  EXPECT_EQ(first_handle(cursor), handle);
  // A client can have the cursor of a node that has asked all shards.
  EXPECT_EQ(first_handle("0:" + cursor), handle);
  EXPECT_EQ(first_handle("0:" + cursor + ",1:" + cursor), first_handle("0"));
  EXPECT_EQ(h.Run("SESSION.LIST", "nowhere", "ana"), "*2\r\n$1\r\n0\r\n*0\r\n");
}

TEST_F(SessionModuleTest, ScanWalksAnApplicationOnly) {
  for (int i = 0; i < 200; ++i) Create("user" + std::to_string(i));
  h.Run("SESSION.CREATE", "blog", "ana");
  h.Run("SESSION.ANON", "shop");
  std::string cursor = "0";
  size_t users = 0;
  do {
    const std::string reply = h.Run("SESSION.SCAN", "shop", "COUNT", "20", "CURSOR", cursor);
    const std::vector<std::string> bulks = BulksIn(reply);
    cursor = bulks.at(0);
    users += static_cast<size_t>(std::count(bulks.begin(), bulks.end(), "handle"));
  } while (cursor != "0");
  EXPECT_EQ(users, 201U);
  h.UseProtocol(3);
  const std::string reply = h.Run("SESSION.SCAN", "blog", "COUNT", "10000");
  EXPECT_NE(reply.find("%10\r\n" + Bulk("user") + Bulk("ana") + Bulk("handle")), std::string::npos);
}

// The users share a slot, so its leaves split and merge. One of them has many sessions, and another
// changes between few and many.
TEST_F(SessionModuleTest, ScanListsEachSessionOnceHoweverItsTokenChanges) {
  std::vector<std::string> tokens;
  for (int i = 0; i < 900; ++i)
    tokens.push_back(Create("{shop}" + std::to_string(i < 300 ? 0 : i < 310 ? 1 : i)));
  std::multiset<std::string> handles;
  std::vector<std::string> passing;
  std::string cursor = "0";
  for (int page = 0; page == 0 || cursor != "0"; ++page) {
    const auto bulks = BulksIn(h.Run("SESSION.SCAN", "shop", "COUNT", "40", "CURSOR", cursor));
    cursor = bulks.at(0);
    EXPECT_LT(std::ranges::count(bulks, "handle"), 50);
    for (size_t i = 0; i < bulks.size(); ++i)
      if (bulks[i] == "handle") handles.insert(bulks[i + 1]);
    for (size_t i = page % 3; i < tokens.size(); i += 3) {
      const std::string id = fmt::format("{{{}}}an-id-of-page-{:03}-{:04}",
                                         i % 2 ? "shop" : std::to_string(page), page, i);
      ASSERT_EQ(BulksIn(h.Run("SESSION.ROTATE", std::exchange(tokens[i], id), "TO", id)).at(1), id);
    }
    for (const std::string& token : std::exchange(passing, {})) h.Run("SESSION.DESTROY", token);
    for (int i = 0; page % 2 == 0 && i < 600; ++i)
      passing.push_back(Create(i < 40 ? "{shop}1" : "{shop}passing" + std::to_string(i)));
  }
  for (const std::string& token : tokens)
    ASSERT_EQ(handles.count(BulksIn(h.Run("SESSION.GET", token)).at(5)), 1U) << token;
}

TEST_F(SessionModuleTest, ScanMissesNothingWhenASecondShardIsCreated) {
  constexpr size_t kSessions = 200;
  for (size_t i = 0; i < kSessions; ++i)
    h.Run("SESSION.PUT", "shop", fmt::format("{{tag{}}}an-id-of-the-site", i), std::to_string(i));
  static const SlotSet kAll = SlotSet().set();
  static const SlotSet kNone;
  std::set<std::string> handles;
  std::string cursor = "0";
  do {
    const auto bulks = BulksIn(h.Run("SESSION.SCAN", "shop", "COUNT", "100", "CURSOR", cursor));
    cursor = bulks.at(0);
    for (size_t i = 0; i < bulks.size(); ++i)
      if (bulks[i] == "handle") handles.insert(bulks[i + 1]);
    h.shard.keys().SetOwnSlots(&kAll, &kNone);
  } while (cursor != "0");
  EXPECT_EQ(handles.size(), kSessions);
}

TEST_F(SessionModuleTest, RevokeCountsWhatItEnded) {
  const std::string a = Create("ana");
  const std::string b = Create("ana");
  const std::string c = Create("ana");
  const std::string handle = BulksIn(h.Run("SESSION.GET", b)).at(5);
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "HANDLE", "2", handle, "nonsense"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKE", "shop", "ana", "EXCEPT", c, "ALL"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.GET", a), "$-1\r\n");
  EXPECT_NE(h.Run("SESSION.GET", c), "$-1\r\n");
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "AUTHAT", std::to_string(Now())).substr(0, 9),
            "-REVOKED ");
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "MAX", "1", "REJECT"), "-SESSLIMIT 1\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKEALL", "shop"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKEALL", "shop"), ":0\r\n");
}

TEST_F(SessionModuleTest, PolicyAndStatsAreMaps) {
  const std::string shown = h.Run("SESSION.POLICY", "shop");
  EXPECT_EQ(shown.substr(0, 5), "*42\r\n");
  EXPECT_EQ(After(shown, "idle"), ":1800\r\n");
  EXPECT_EQ(h.Records(), 0U);
  h.Run("SESSION.POLICY", "default", "SET", "idle", "60");
  EXPECT_EQ(After(h.Run("SESSION.POLICY", "shop"), "idle"), ":60\r\n") << "has none of its own";
  h.Run("SESSION.POLICY", "shop", "SET", "idle", "120", "max", "2");
  EXPECT_EQ(After(h.Run("SESSION.POLICY", "shop"), "max"), ":2\r\n");
  EXPECT_EQ(After(h.Run("SESSION.POLICY", "default"), "max"), ":0\r\n");
  ExpectRefused("ERR idle 0, must be 1 to 315360000", "SESSION.POLICY", "shop", "SET", "max", "3",
                "idle", "0");
  EXPECT_EQ(After(h.Run("SESSION.POLICY", "shop"), "max"), ":2\r\n") << "all or nothing";

  Create("ana");
  h.Run("SESSION.ANON", "shop");
  const std::string stats = h.Run("SESSION.STATS", "shop");
  EXPECT_EQ(stats.substr(0, 5), "*26\r\n");
  EXPECT_EQ(After(stats, "live"), ":2\r\n");
  EXPECT_EQ(After(stats, "anonymous"), ":1\r\n");
  EXPECT_EQ(After(stats, "created"), ":2\r\n");
  EXPECT_EQ(After(h.Run("SESSION.STATS"), "live"), ":2\r\n");
  EXPECT_EQ(After(h.Run("SESSION.STATS", "nowhere"), "live"), ":0\r\n");
}

// The refusal of a reused token is the one answer that commits a change with an error.
TEST_F(SessionModuleTest, ReuseRevokesWithTheRefusal) {
  h.Run("SESSION.POLICY", "shop", "SET", "on-reuse", "revoke");
  for (const std::string_view how : {"SET", "GET", "TOUCH", "ROTATE", "DESTROY", "INCR", "PUT"}) {
    const std::string old = Create("ana");
    const std::string next = BulksIn(h.Run("SESSION.ROTATE", old)).at(1);
    const std::string name = "SESSION." + std::string(how);
    const std::string reply = how == "INCR"  ? h.Run(name, old, "n", "1")
                              : how == "PUT" ? h.Run(name, "shop", old, "ana")
                                             : h.Run(name, old);
    EXPECT_EQ(reply, how == "GET" ? "$-1\r\n" : how == "DESTROY" ? ":0\r\n" : kNoSession);
    EXPECT_EQ(h.Run("SESSION.GET", next), "$-1\r\n") << how;
  }
  EXPECT_EQ(After(h.Run("SESSION.STATS", "shop"), "reuse"), ":7\r\n");
}

// A read answers where writes are paused, but records nothing.
TEST_F(SessionModuleTest, GetDoesNotSlideWhileWritesArePaused) {
  const std::string token = Create("ana");
  h.clock.Advance(600'000);
  h.server.pause_mode = PauseMode::kWrite;
  const uint64_t records = h.Records();
  EXPECT_EQ(After(h.Run("SESSION.GET", token), "seen"), Int(Now() - 600'000));
  EXPECT_EQ(h.Records(), records);
  h.server.pause_mode = PauseMode::kOff;
  EXPECT_EQ(After(h.Run("SESSION.GET", token), "seen"), Int(Now()));
  EXPECT_EQ(h.Records(), records + 1);
}

// A read may record that the session was used. Its reply does not wait for that record.
TEST_F(SessionModuleTest, AReadDoesNotWaitForItsOwnSlide) {
  const std::string token = Create("ana");
  h.clock.Advance(600'000);
  const uint64_t records = h.Records();
  h.Run("SESSION.GET", token);
  EXPECT_EQ(h.Records(), records + 1);
  EXPECT_EQ(h.last_outcome.depends_on, records);
  h.Run("SESSION.SET", token, "FIELDS", "1", "a", "1");
  EXPECT_EQ(h.last_outcome.depends_on, h.Records());
}

// Sessions stand beside database 0: no key command sees or touches them, FLUSHALL ends them all.
TEST_F(SessionModuleTest, SessionsAreNoKeys) {
  const std::string token = Create("ana");
  EXPECT_EQ(h.Run("DBSIZE"), ":0\r\n");
  EXPECT_EQ(h.Run("KEYS", "*"), "*0\r\n");
  EXPECT_EQ(h.Run("SCAN", "0"), "*2\r\n$1\r\n0\r\n*0\r\n");
  EXPECT_EQ(h.Run("EXISTS", token), ":0\r\n");
  EXPECT_EQ(h.Run("TTL", token), ":-2\r\n");
  EXPECT_EQ(h.Run("DEL", token), ":0\r\n");
  h.Run("FLUSHDB");
  h.Run("SET", token, "v");
  EXPECT_NE(h.Run("SESSION.GET", token), "$-1\r\n");
  h.Run("SESSION.POLICY", "shop", "SET", "max", "5");
  EXPECT_EQ(h.Run("FLUSHALL"), "+OK\r\n");
  EXPECT_EQ(h.Run("SESSION.GET", token), "$-1\r\n");
  EXPECT_EQ(After(h.Run("SESSION.POLICY", "shop"), "max"), ":5\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", token, "FIELDS", "1", "a", "1"), kNoSession);
}

// Inside EXEC each command sees what the ones before it did.
TEST_F(SessionModuleTest, CommandsOfATransactionSeeEachOther) {
  const std::string token = Create("ana");
  h.Run("MULTI");
  h.Run("SESSION.SET", token, "FIELDS", "1", "n", "1");
  h.Run("SESSION.INCR", token, "n", "1");
  h.Run("SESSION.DESTROY", token);
  h.Run("SESSION.INCR", token, "n", "1");
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("EXEC"), "*4\r\n:2\r\n:2\r\n:1\r\n" + std::string(kNoSession));
  EXPECT_EQ(h.Records(), records + 1);
}

// The values in a session are private. Logs show only the commands.
TEST_F(SessionModuleTest, NoValueReachesSlowlogOrMonitor) {
  const auto shown = [this](std::vector<std::string> words) {
    h.registry.Find(words[0])->spec->redact(words);
    std::string line;
    for (const std::string& word : words)
      line.append(line.empty() ? "" : " ").append(word == "(redacted)" ? "-" : word);
    return line;
  };
  EXPECT_EQ(shown({"SESSION.CREATE", "web",  "ana",  "IDLE", "9",      "MAX",    "5",
                   "evict",          "META", "1",    "ip",   "::1",    "FIELDS", "2",
                   "cart",           "3",    "USER", "NX",   "AUTHAT", "7"}),
            "SESSION.CREATE web ana IDLE 9 MAX 5 evict META 1 - - FIELDS 2 - - - - AUTHAT 7");
  EXPECT_EQ(shown({"session.put", "web", "tok", "ana", "XX", "FIELDS", "1", "a", "b"}),
            "session.put web - ana XX FIELDS 1 - -");
  EXPECT_EQ(shown({"SESSION.SET", "tok", "DEL", "1", "a", "FIELDS", "1", "b", "c"}),
            "SESSION.SET - DEL 1 - FIELDS 1 - -");
  EXPECT_EQ(shown({"SESSION.GET", "tok", "FIELDS", "2", "a", "b", "NOTOUCH"}),
            "SESSION.GET - FIELDS 2 - - NOTOUCH");
  EXPECT_EQ(shown({"SESSION.INCR", "tok", "n", "5"}), "SESSION.INCR - - -");
  EXPECT_EQ(shown({"SESSION.REVOKE", "web", "ana", "HANDLE", "1", "h", "EXCEPT", "tok"}),
            "SESSION.REVOKE web ana HANDLE 1 h EXCEPT -");
  EXPECT_EQ(shown({"SESSION.POLICY", "web", "SET", "idle", "900"}),
            "SESSION.POLICY web SET idle 900");
  // In a malformed command any word may be a value, so most words are hidden.
  EXPECT_EQ(shown({"SESSION.SET", "tok", "FIELDS", "a", "b", "NX"}), "SESSION.SET - FIELDS - - -");
  EXPECT_EQ(shown({"SESSION.SET", "tok", "FIELDS", "9", "a", "b", "c"}),
            "SESSION.SET - FIELDS 9 - - -");
  EXPECT_EQ(shown({"SESSION.SET", "tok", "FIELDS", "1", "a", "b", "USER", "d"}),
            "SESSION.SET - FIELDS 1 - - - -");
  EXPECT_EQ(shown({"SESSION.SET", "tok", "FIELDS", "-1", "a", "b"}), "SESSION.SET - FIELDS -1 - -");
  EXPECT_EQ(shown({"SESSION.CREATE", "web"}), "SESSION.CREATE web");
  EXPECT_EQ(shown({"SESSION.HELP", "a", "IDLE", "b"}), "SESSION.HELP - - -");
}

// A namespace without sessions and without a policy is not listed. FLUSHALL keeps only policies.
TEST_F(SessionModuleTest, NamespacesHaveSessionsOrAPolicy) {
  EXPECT_EQ(h.Run("SESSION.NAMESPACES"), "*1\r\n" + Bulk("default"));
  h.Run("SESSION.POLICY", "web", "SET", "idle", "60");
  const std::string token = Create("ana");
  h.Run("SESSION.CREATE", "web", "ana");
  h.Run("SESSION.ANON", "a\r\nb", "IDLE", "60");
  EXPECT_EQ(h.Run("SESSION.NAMESPACES"),
            "*4\r\n" + Bulk("a\r\nb") + Bulk("default") + Bulk("shop") + Bulk("web"));
  h.clock.Advance(60'000);
  EXPECT_EQ(h.Run("SESSION.NAMESPACES"), "*3\r\n" + Bulk("default") + Bulk("shop") + Bulk("web"))
      << "its last session has expired, whether or not it is freed";
  h.Run("SESSION.DESTROY", token);
  EXPECT_EQ(h.Run("SESSION.NAMESPACES"), "*2\r\n" + Bulk("default") + Bulk("web"));
  Create("ana");
  h.Run("FLUSHALL");
  EXPECT_EQ(h.Run("SESSION.NAMESPACES"), "*2\r\n" + Bulk("default") + Bulk("web"));
  ExpectRefused("ERR wrong number of arguments for 'session.namespaces' command",
                "SESSION.NAMESPACES", "web");
}

// Whatever could be a token is taken out, in well-formed commands and in others.
TEST_F(SessionModuleTest, NoTokenReachesSlowlogOrMonitor) {
  const std::string token(35, 'T');
  const std::vector<std::vector<std::string>> commands = {
      {"SESSION.GET", "short"},
      {"session.put", "shop", "short", "ana"},
      {"SESSION.DESTROY", "short", "short"},
      {"SESSION.DESTROY", "short", "short", "NS", "shop"},
      {"SESSION.DESTROY", "short", "ns", token},
      {"SESSION.LIST", "shop", "ana", "current", "short"},
      {"SESSION.REVOKE", "shop", "ana", "ALL", "EXCEPT", "short"},
      {"SESSION.LIST", token},
      {"SESSION.CREATE", "shop", "ana", "CURSOR", token},
      {"SESSION.SCAN", "shop", token, token},
      {"SESSION.SET", "FIELDS", "1", token},
  };
  for (std::vector<std::string> words : commands) {
    h.registry.Find(words[0])->spec->redact(words);
    for (const std::string& word : words) {
      EXPECT_NE(word, "short") << words[0];
      EXPECT_NE(word, token) << words[0];
    }
    EXPECT_EQ(words[0].substr(0, 8).size(), 8U);
  }
  std::vector<std::string> logout = {"SESSION.DESTROY", token, "NS", "shop"};
  h.registry.Find(logout[0])->spec->redact(logout);
  EXPECT_EQ(logout.back(), "shop") << "the namespace is no secret";
  for (const auto& command : h.registry.commands())
    EXPECT_EQ(command->full_name.starts_with("session."), command->spec->redact != nullptr)
        << command->full_name;
}

// Setting the clock does not change how long sessions last. Their times are shown by the clock as
// it is set now.
TEST_F(SessionModuleTest, TimesAreShownByTheWallClock) {
  constexpr TimeMs kHour = 3'600'000;
  const std::string token = Create("ana", "IDLE", "10");
  h.clock.JumpWall(-5 * kHour);
  h.clock.Advance(4000);
  const std::string reply = h.Run("SESSION.GET", token, "NODATA");
  EXPECT_EQ(After(reply, "created"), Int(Now() - 4000));
  EXPECT_EQ(After(reply, "auth_at"), Int(Now() - 4000));
  EXPECT_EQ(After(reply, "seen"), Int(Now()));
  EXPECT_EQ(After(reply, "deadline"), Int(Now() + 10'000));
  EXPECT_EQ(h.Run("SESSION.TOUCH", token), Int(10'000));
}

// A framework's remember cookie can last a year, whatever the policy says.
TEST_F(SessionModuleTest, ARevocationOutlastsTheCookiesThatItHasEnded) {
  const std::string issued = std::to_string(Now());
  h.clock.Advance(100);
  h.Run("SESSION.REVOKE", "shop", "ana", "ALL");
  h.Run("SESSION.BLOCK", "shop", "bob", "FOR", "60");
  h.Run("SESSION.REVOKEALL", "blog");
  const auto logins = [&] {
    return std::vector{h.Run("SESSION.CREATE", "shop", "ana", "AUTHAT", issued),
                       h.Run("SESSION.CREATE", "shop", "bob", "AUTHAT", issued),
                       h.Run("SESSION.CREATE", "blog", "eve", "AUTHAT", issued)};
  };
  h.clock.Advance(400 * kDayMs - 1);
  EXPECT_THAT(logins(), testing::Each(testing::StartsWith("-REVOKED ")));
  h.clock.Advance(1);
  EXPECT_THAT(logins(), testing::Each(testing::StartsWith("*12")));
}

// An application checks a password, then all users are logged out. Then the clock is set back by an
// hour.
TEST_F(SessionModuleTest, AClockThatIsSetBackLetsNoOldLoginIn) {
  constexpr TimeMs kHour = 3'600'000;
  Create("ana");
  const std::string checked = std::to_string(Now());
  h.clock.Advance(100);
  h.Run("SESSION.REVOKE", "shop", "ana", "ALL");
  h.clock.JumpWall(-kHour);
  h.clock.Advance(100);
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "AUTHAT", checked).substr(0, 9), "-REVOKED ");
  const std::string now = std::to_string(Now());
  h.clock.Advance(1);
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "AUTHAT", now).substr(0, 9), "-REVOKED ")
      << "for a minute nobody can tell by which clock that was";
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana").substr(0, 3), "*12") << "a login of now is one";
  h.clock.Advance(61'000);
  const std::string later = std::to_string(Now());
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "AUTHAT", later).substr(0, 3), "*12");
}

}  // namespace
}  // namespace cloakroom
