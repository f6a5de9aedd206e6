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
    const std::vector<std::string_view> words(owned.begin(), owned.end());
    return FootprintOf(*registry.Resolve(Args(words))->spec, Args(words), {settings});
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

TEST_F(FootprintTest, ACapReachesOtherSlotsOnlyInAScatteredNamespace) {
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

TEST_F(FootprintTest, IndependentCommandsOverlap) {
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
