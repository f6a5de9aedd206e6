#include "redis_compat/dispatch/footprint_set.h"

#include <gtest/gtest.h>

#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

class FootprintTest : public testing::Test {
 protected:
  FootprintTest() { RegisterAllModules(registry); }

  Footprint Of(const std::string& line) const {
    std::istringstream in(line);
    const std::vector<std::string> owned(std::istream_iterator<std::string>(in), {});
    const std::vector<std::string_view> args(owned.begin(), owned.end());
    return FootprintOf(*registry.Resolve(Args(args))->spec, Args(args), {registry, settings});
  }
  bool Conflict(const std::string& a, const std::string& b) const {
    FootprintSet after_a;
    FootprintSet after_b;
    after_a.Add(Of(a));
    after_b.Add(Of(b));
    EXPECT_EQ(after_a.ConflictsWith(Of(b)), after_b.ConflictsWith(Of(a))) << a << " / " << b;
    return after_a.ConflictsWith(Of(b));
  }

  Registry registry;
  TopologySettings settings;
};

TEST_F(FootprintTest, SessionCommandsThatCanObserveEachOtherConflict) {
  EXPECT_TRUE(Conflict("SESSION.ROTATE a TO b", "SESSION.GET b"));
  EXPECT_TRUE(Conflict("SESSION.ROTATE a TO b", "SESSION.ROTATE b TO c"));
  EXPECT_TRUE(Conflict("SESSION.ROTATE a TO b USER ana", "SESSION.PUT web b ben"));
  EXPECT_TRUE(Conflict("SESSION.ROTATE a USER ana", "SESSION.CREATE web ana"));
  EXPECT_TRUE(Conflict("SESSION.ROTATE a USER ana", "SESSION.LIST web ana"));
  EXPECT_TRUE(Conflict("SESSION.PUT web a ana", "USER.DELETE web ana"));
  EXPECT_TRUE(Conflict("SESSION.DESTROY a", "SESSION.GET b"));
  EXPECT_TRUE(Conflict("SESSION.DESTROY a", "SESSION.DESTROY b"));
  EXPECT_TRUE(Conflict("EVAL redis.call(ARGV[1]) 1 a session.put", "SESSION.LIST web ana"));
}

TEST_F(FootprintTest, ScriptIsAssumedToUseSessionsUnlessItCallsOnlyOtherCommands) {
  const auto may_use = [this](std::string_view text) {
    const std::string_view args[] = {"EVAL", text, "1", "session.1"};
    return FootprintOf(*registry.Resolve(Args(args))->spec, Args(args), {registry, settings})
               .kinds != 0;
  };
  for (const char* text :
       {"redis.call('session.get')", "server.pcall('SESS' .. 'ION.GET')", "redis.call(ARGV[1])",
        "redis.call('SESSION\\46GET')", "local r = redis", "local c = redis.call",
        "redis['call'](c)", "_G[r].call(c)", "loadstring(ARGV[1])()", "load(f)()",
        "--[[ ]] redis.call(c)", "s = '--' redis.call(c)", "--\nredis.call(c)", "redis . call(c)",
        "redis.call("})
    EXPECT_TRUE(may_use(text)) << text;
  for (const char* text : {"", "redis.call('GET', 'session.1')", "server.pcall (\n\"time\" )",
                           "-- ask redis\nreturn redis.error_reply(payload)"})
    EXPECT_FALSE(may_use(text)) << text;
  EXPECT_TRUE(Conflict("EVALSHA unknown 0", "SESSION.GET a"));
}

TEST_F(FootprintTest, PipelinedCommandsInOneSlotDoNotConflict) {
  Footprint logout = Of("SESSION.DESTROY a");
  FootprintSet set;
  for (const uint32_t slot : {1U, 1U, 2U}) {
    logout.slot = slot;
    set.Add(logout);
    EXPECT_EQ(set.ConflictsWith(logout), slot == 2);
  }
}

TEST_F(FootprintTest, TokenCommandsConflictOnlyIfReuseRevokesSessions) {
  EXPECT_FALSE(Conflict("SESSION.GET a", "SESSION.GET b"));
  (settings["reuse-revokes"] = std::string(128, '0'))[SlotOf("bank") % 128] = '1';
  for (const std::string use :
       {"GET a FIELDS 2 NS web", "SET a FIELDS 1 NS web", "INCR a n 1", "TOUCH a", "ROTATE a"}) {
    EXPECT_TRUE(Conflict("SESSION." + use, "SESSION.GET b NS web")) << use;
    EXPECT_TRUE(Conflict("SESSION." + use + " NS bank", "SESSION.GET b NS bank")) << use;
    EXPECT_FALSE(Conflict("SESSION." + use + " NS web", "SESSION.GET b NS web")) << use;
  }
}

TEST_F(FootprintTest, SessionLimitAffectsOtherSlotsOnlyInAScatteredNamespace) {
  EXPECT_FALSE(Conflict("SESSION.CREATE web ana MAX 1 EVICT", "SESSION.GET a"));
  settings["scattered:web"] = "yes";
  EXPECT_TRUE(Conflict("SESSION.CREATE web ana MAX 1 EVICT", "SESSION.GET a"));
}

TEST_F(FootprintTest, RowCommandsThatCanObserveEachOtherConflict) {
  const std::string create = "USER.CREATE web 1 FIELDS 1 email a@b";
  EXPECT_TRUE(Conflict(create, "USER.FIND web email A@B"));
  EXPECT_TRUE(Conflict(create, "USER.CREATE web 2 FIELDS 1 email A@B"));
  EXPECT_TRUE(Conflict(create, "USER.SET web 2 DEL 1 email"));
  EXPECT_TRUE(Conflict(create, "USER.DELETE web 2"));
  EXPECT_TRUE(Conflict("USER.SET web 1 FIELDS 1 city Oslo", "USER.FIND web email a@b"));
  EXPECT_TRUE(Conflict("FRIEND.ADD web 1 2", "FRIEND.COUNT web 2"));
  EXPECT_TRUE(Conflict("FRIEND.ADD web 1 2", "FRIEND.CLEAR web 2"));
}

TEST_F(FootprintTest, PipelinedIndependentCommandsDoNotConflict) {
  settings["scattered:web"] = "yes";
  EXPECT_FALSE(Conflict("SESSION.ROTATE a USER ana", "SESSION.ROTATE b TO c USER ben"));
  EXPECT_FALSE(Conflict("SESSION.PUT web a ana", "SESSION.CREATE web ben"));
  EXPECT_FALSE(Conflict("SESSION.ROTATE {a}1 TO {a}2", "SESSION.GET b"));
  EXPECT_FALSE(Conflict("SESSION.DESTROY a", "EVAL redis.call('PING') 1 a"));
  EXPECT_FALSE(Conflict("USER.CREATE w 1 FIELDS 1 email a", "USER.CREATE w 2 FIELDS 1 email b"));
  EXPECT_FALSE(Conflict("FRIEND.ADD web 1 2", "FRIEND.ADD web 2 3"));
  EXPECT_FALSE(Conflict("SESSION.PUT", "SESSION.ROTATE a TO")) << "both will be refused";
}

}  // namespace
}  // namespace cloakroom
