#include "store/operations/sessions/policy.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {
namespace {

std::string Show(const SessionPolicy& policy) {
  std::string out;
  for (const PolicyItem& item : ListPolicy(policy)) {
    out += std::string(item.name) + "=";
    if (const auto* number = std::get_if<int64_t>(&item.value))
      out += std::to_string(*number);
    else
      out += std::get<std::string>(item.value);
    out += ' ';
  }
  return out;
}

std::string ErrorOf(std::string_view name, std::string_view value) {
  SessionPolicy policy;
  const SessionPolicy before = policy;
  const auto set = SetPolicyItem(policy, name, value);
  EXPECT_EQ(policy, before) << "a refused value changes nothing";
  return set ? "" : set.error().message;
}

TEST(PolicyTest, DefaultsAreTheDocumentedOnes) {
  EXPECT_EQ(Show(SessionPolicy{}),
            "idle=1800 abs=2592000 anon-idle=600 anon-abs=86400 max=0 on-limit=evict grace-ms=0 "
            "quantum-ms=60000 tombstone=60 max-bytes=65536 on-reuse=count strict-login=no "
            "ack=server ack-timeout-ms=1000 preset=none max-sessions=0 max-memory=0 history=0 "
            "history-max=20 anon-unread=0 repeat-rotation=no ");
}

TEST(PolicyTest, SetsEveryItem) {
  SessionPolicy policy;
  const std::pair<std::string_view, std::string_view> items[] = {{"idle", "1"},
                                                                 {"abs", "2"},
                                                                 {"anon-idle", "3"},
                                                                 {"ANON-ABS", "4"},
                                                                 {"max", "5"},
                                                                 {"on-limit", "REJECT"},
                                                                 {"grace-ms", "6"},
                                                                 {"quantum-ms", "7"},
                                                                 {"tombstone", "8"},
                                                                 {"max-bytes", "9"},
                                                                 {"on-reuse", "revoke"},
                                                                 {"strict-login", "yes"},
                                                                 {"ack", "Disk"},
                                                                 {"ack-timeout-ms", "10"},
                                                                 {"max-sessions", "11"},
                                                                 {"MAX-MEMORY", "12Kb"},
                                                                 {"history", "2min"},
                                                                 {"anon-unread", "1h"},
                                                                 {"repeat-rotation", "YES"}};
  for (const auto& [name, value] : items)
    EXPECT_TRUE(SetPolicyItem(policy, name, value).has_value()) << name;
  EXPECT_EQ(
      Show(policy),
      "idle=1 abs=2 anon-idle=3 anon-abs=4 max=5 on-limit=reject grace-ms=6 quantum-ms=7 "
      "tombstone=8 max-bytes=9 on-reuse=revoke strict-login=yes ack=disk "
      "ack-timeout-ms=10 preset=none max-sessions=11 max-memory=12288 history=120 history-max=20 "
      "anon-unread=3600 repeat-rotation=yes ");
  ASSERT_TRUE(SetPolicyItem(policy, "preset", "aal2").has_value());
  EXPECT_EQ(policy.quota, (SessionQuota{11, 12288})) << "a preset leaves the quota";
}

TEST(PolicyTest, RefusesQuotasThatAreNone) {
  EXPECT_EQ(ErrorOf("max-sessions", "-1"), "max-sessions -1, must be 0 to 1000000000000");
  EXPECT_EQ(ErrorOf("max-memory", "262145gb"),
            "max-memory 281476050452480, must be 0 to 281474976710656");
  for (const std::string_view size : {"", "-1mb", "mb", "1.5gb", "1 mb", "10%", "99999999999gb"})
    EXPECT_EQ(ErrorOf("max-memory", size),
              "max-memory must be a number of bytes or a size such as 100mb, 0 to 281474976710656");
}

// The timeouts of NIST SP 800-63B-4.
TEST(PolicyTest, PresetsSetIdleAndAbs) {
  SessionPolicy policy;
  ASSERT_TRUE(SetPolicyItem(policy, "preset", "aal1").has_value());
  EXPECT_EQ(policy.abs_ms, 30 * kDayMs);
  EXPECT_EQ(policy.idle_ms, 30 * kDayMs);
  ASSERT_TRUE(SetPolicyItem(policy, "preset", "aal2").has_value());
  EXPECT_EQ(policy.abs_ms, kDayMs);
  EXPECT_EQ(policy.idle_ms, kHourMs);
  EXPECT_EQ(policy.anon_idle_ms, 10 * kMinuteMs) << "shorter ones stay";
  ASSERT_TRUE(SetPolicyItem(policy, "preset", "AAL3").has_value());
  EXPECT_EQ(policy.abs_ms, 12 * kHourMs);
  EXPECT_EQ(policy.idle_ms, 15 * kMinuteMs);
  EXPECT_EQ(policy.anon_abs_ms, 12 * kHourMs);
}

// A policy with a preset is never looser than that, in whatever order it was put together.
TEST(PolicyTest, UnderAPresetLifetimesCanOnlyBeShorter) {
  SessionPolicy policy;
  const auto set = [&policy](const std::vector<std::string_view>& items) {
    ASSERT_TRUE(SetPolicyItems(policy, items).has_value());
  };
  set({"idle", "900", "abs", "900000", "preset", "aal2"});
  EXPECT_EQ(policy.idle_ms, 15 * kMinuteMs) << "given beside the preset, it counts";
  EXPECT_EQ(policy.abs_ms, kDayMs) << "cut";
  set({"idle", "7200", "anon-idle", "7200"});
  EXPECT_EQ(policy.preset, PolicyPreset::kAal2);
  EXPECT_EQ(policy.idle_ms, kHourMs);
  EXPECT_EQ(policy.anon_idle_ms, kHourMs);
  set({"idle", "7200", "Preset", "none"});
  EXPECT_EQ(policy.idle_ms, 2 * kHourMs);
}

// A stored policy may have a preset and longer timeouts.
TEST(PolicyTest, AStoredPolicyIsShownAsItHolds) {
  SessionPolicy policy;
  policy.preset = PolicyPreset::kAal3;
  EXPECT_NE(Show(policy).find("idle=900 abs=43200 anon-idle=600 anon-abs=43200 "),
            std::string::npos);
}

TEST(PolicyTest, ErrorsNameTheItemAndItsLimits) {
  EXPECT_EQ(ErrorOf("idle", "0"), "idle 0, must be 1 to 315360000");
  EXPECT_EQ(ErrorOf("abs", "315360001"), "abs 315360001, must be 1 to 315360000");
  EXPECT_EQ(ErrorOf("max", "x"), "max is not an integer or out of range, must be 0 to 1000000000");
  EXPECT_EQ(ErrorOf("on-limit", "both"), "on-limit must be one of: evict, reject");
  EXPECT_TRUE(ErrorOf("colour", "red").starts_with("no policy 'colour', must be one of: idle, "));
  EXPECT_EQ(ErrorOf("ack", "never"), "ack must be one of: server, memory, os, disk, replicas N");
}

TEST(PolicyTest, AcksMayNameReplicas) {
  SessionPolicy policy;
  ASSERT_TRUE(SetPolicyItem(policy, "ack", "Replicas 2").has_value());
  EXPECT_NE(Show(policy).find(" ack=replicas 2 "), std::string::npos);
  ASSERT_TRUE(SetPolicyItem(policy, "ack", "server").has_value());
  EXPECT_EQ(policy, SessionPolicy{}) << "nothing is left of the number";
  for (const std::string_view ack : {"replicas", "replicas ", "replicas two", "replicas 1 2"})
    EXPECT_EQ(ErrorOf("ack", ack), "ack replicas needs a number: 'replicas 1'") << ack;
  EXPECT_EQ(ErrorOf("ack", "replicas 0"), "ack replicas 0, must be 1 to 100");
  EXPECT_EQ(ErrorOf("ack", "replicas 101"), "ack replicas 101, must be 1 to 100");
  EXPECT_EQ(ErrorOf("ack", "replicas2"), ErrorOf("ack", "never"));
}

TEST(PolicyUnitsTest, TimesAndSizesTakeTheUnitsOfOptions) {
  SessionPolicy policy;
  const std::string_view items[] = {"idle",     "14d",  "abs",       "6W",
                                    "grace-ms", "2min", "max-bytes", "2kb"};
  ASSERT_TRUE(SetPolicyItems(policy, items));
  EXPECT_EQ(policy.idle_ms, 14 * kDayMs);
  EXPECT_EQ(policy.abs_ms, 42 * kDayMs);
  EXPECT_EQ(policy.grace_ms, 2 * kMinuteMs);
  EXPECT_EQ(policy.max_bytes, 2048U);
  for (const std::string_view wrong : {"14m", "d", "1.5h", "0s", "9999w"})
    EXPECT_FALSE(SetPolicyItem(policy, "idle", wrong)) << wrong;
  EXPECT_FALSE(SetPolicyItem(policy, "max", "1d"));
}

}  // namespace
}  // namespace cloakroom
