// Tests what remains of a remembered session whose token has timed out.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/operations/sessions/timed_out.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class SessionTimedOutTest : public ::testing::Test {
 protected:
  using Command = std::vector<std::string>;
  struct Device {
    std::string token;
    std::string handle;
    std::string secret;
  };

  SessionTimedOutTest() { h.Run("SESSION.POLICY", "shop", "SET", "history", "90d"); }
  void TearDown() override { EXPECT_EQ(space().Inconsistencies(), std::vector<std::string>()); }

  const SessionSpace& space() { return h.shard.keys().sessions(); }
  uint64_t Bytes() { return space().CountsOf(nullptr, h.shard.now()).bytes; }
  /// Starts a remembered session with a cart of 2 kB, one second after the previous one.
  Device LogIn(const std::string& user, const std::string& idle_s = "60") {
    h.clock.Advance(kSecondMs);
    const std::vector<std::string> reply =
        BulksIn(h.Run("SESSION.CREATE", "shop", user, "IDLE", idle_s, "META", "1", "agent", "Phone",
                      "FIELDS", "1", "cart", std::string(2000, '\xff')));
    return {reply.at(1), reply.at(3),
            BulksIn(h.Run("SESSION.REMEMBER", reply.at(1), "604800")).at(1)};
  }
  bool CanResume(const Device& device) {
    return h.Run("SESSION.RESUME", "shop", device.secret, "PEEK") != kNil;
  }
  static bool Has(const std::string& reply, const std::string& text) {
    return reply.find(Bulk(text)) != std::string::npos;
  }
  /// Lets the sweep run for five seconds. Returns the size of its largest batch.
  size_t Sweep() {
    size_t largest_bytes = 0;
    for (int tick = 0; tick < 50; ++tick) {
      h.clock.Advance(100);
      h.shard.BeginIteration();
      for (bool is_done = false; !is_done;) {
        WriteBatch batch;
        is_done = sweep.Step(space(), h.shard.now(), h.shard.steady(), 32, batch);
        largest_bytes = std::max(largest_bytes, batch.bytes().size());
        h.shard.Commit(batch);
      }
    }
    return largest_bytes;
  }

  Harness h{RegisterSession};
  TimedOutSweep sweep;
};

TEST_F(SessionTimedOutTest, FieldsAreHiddenAtTheDeadlineAndNoUpdateAddsAny) {
  const Device phone = LogIn("ana");
  h.clock.Advance(kMinuteMs - 1);
  EXPECT_TRUE(Has(h.Run("SESSION.READ", "shop", "ana", phone.handle), "cart"));
  h.clock.Advance(1);
  const std::string read = h.Run("SESSION.READ", "shop", "ana", phone.handle);
  EXPECT_TRUE(Has(read, "Phone") && read.ends_with(Bulk("fields") + "*0\r\n")) << read;

  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "FIELDS", "1", "role", "x"), ":1\r\n");
  EXPECT_EQ(h.Records(), records);
}

TEST_F(SessionTimedOutTest, SweepLeavesASmallRecordThatCanResume) {
  const Device running = LogIn("bob", "86400");
  const uint64_t running_bytes = Bytes();
  std::vector<Device> phones;
  phones.reserve(1000);
  for (int i = 0; i < 1000; ++i) phones.push_back(LogIn("user" + std::to_string(i), "2000"));
  h.Run("SESSION.UPDATE", "shop", "user1", "ALL", "DEL", "1", std::string(500, 'n'));
  EXPECT_EQ(Sweep(), 0U) << "no session has timed out yet";

  h.clock.Advance(2000 * kSecondMs);
  EXPECT_LT(Sweep(), 16U << 10) << "each step is small";
  EXPECT_LT(Bytes() - running_bytes, phones.size() * 200);
  EXPECT_EQ(Sweep(), 0U) << "a device is emptied once";
  EXPECT_TRUE(Has(h.Run("SESSION.GET", running.token), "cart"));
  for (const Device& phone : phones) {
    const std::string token = BulksIn(h.Run("SESSION.RESUME", "shop", phone.secret)).at(1);
    const std::string session = h.Run("SESSION.GET", token);
    ASSERT_TRUE(Has(session, phone.handle) && Has(session, "Phone")) << session;
  }
}

TEST_F(SessionTimedOutTest, EachKindOfLoginEndsOnlyTheOldestTimedOutDevice) {
  h.Run("SESSION.POLICY", "shop", "SET", "max", "3", "on-limit", "reject");
  const Device of_bob = LogIn("bob");
  for (const std::string user : {"create", "put", "rotate", "save"}) {
    const Device running = LogIn(user, "86400");
    const Device older = LogIn(user);
    const Device newer = LogIn(user);
    const std::string id = "an-id-that-the-application-chose-" + user;
    Command login = {"SESSION.CREATE", "shop", user};
    if (user == "put") login = {"SESSION.PUT", "shop", id, user};
    if (user == "save") login = {"SESSION.SAVE", "shop", id, "USER", user};
    if (user == "rotate")
      login = {"SESSION.ROTATE", BulksIn(h.Run("SESSION.ANON", "shop")).at(1), "USER", user};
    EXPECT_EQ(h.Run(login), "-SESSLIMIT 3\r\n");
    h.clock.Advance(kMinuteMs);
    ASSERT_FALSE(h.Run(login).starts_with('-')) << user;
    EXPECT_TRUE(CanResume(running) && !CanResume(older) && CanResume(newer)) << user;
    EXPECT_TRUE(Has(h.Run("SESSION.WHY", older.token), "cap")) << user;
  }
  EXPECT_TRUE(CanResume(of_bob));
}

TEST_F(SessionTimedOutTest, LoginThatIsRefusedAnywayEndsNothing) {
  LogIn("ana", "86400");
  const Device phone = LogIn("ana");
  h.clock.Advance(kMinuteMs);
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana", "MAX", "1", "REJECT"), "-SESSLIMIT 1\r\n");
  h.Run("SESSION.POLICY", "shop", "SET", "max-memory", "5000");
  const std::string large(4000, '\xff');
  EXPECT_TRUE(
      h.Run("SESSION.CREATE", "shop", "ana", "MAX", "2", "REJECT", "FIELDS", "1", "a", large)
          .starts_with("-QUOTA"));
  EXPECT_TRUE(
      h.Run("SESSION.CREATE", "shop", "ana", "FIELDS", "1", "a", large).starts_with("-QUOTA"));
  EXPECT_TRUE(CanResume(phone));
}

TEST_F(SessionTimedOutTest, LoginAtAFullQuotaEndsOnlyItsOwnUsersDevice) {
  const Device of_bob = LogIn("bob");
  const Device older = LogIn("ana");
  const Device newer = LogIn("ana");
  h.Run("SESSION.POLICY", "shop", "SET", "max-sessions", "3");
  EXPECT_TRUE(h.Run("SESSION.CREATE", "shop", "ana").starts_with("-QUOTA"));
  h.clock.Advance(kMinuteMs);
  EXPECT_TRUE(h.Run("SESSION.CREATE", "shop", "eva").starts_with("-QUOTA"));
  EXPECT_TRUE(Has(h.Run("SESSION.CREATE", "shop", "ana"), older.handle))
      << "it is listed as evicted";
  EXPECT_TRUE(CanResume(of_bob) && !CanResume(older) && CanResume(newer));
  EXPECT_TRUE(Has(h.Run("SESSION.WHY", older.token), "cap"));
}

}  // namespace
}  // namespace cloakroom
