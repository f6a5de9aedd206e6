#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

#include "client/cli/format/time_text.h"
#include "client/cli/incident/audit_record.h"
#include "client/cli/incident/typed_time.h"

namespace cloakroom::incident {
namespace {

constexpr TimeMs kNewYear = 1'798'761'600'000;  // 2027-01-01 at midnight UTC
constexpr TimeMs kOneHour = 3'600'000;

class TypedTimeTest : public testing::Test {
 protected:
  TypedTimeTest() {
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
  }
  ~TypedTimeTest() override {
    unsetenv("TZ");
    tzset();
  }

  /// Parses `text` as a time. Returns -1 if it is invalid.
  static TimeMs TimeOf(std::string_view text) {
    const Result<TypedTime> time = ParseTypedTime(text);
    return time ? time->At(kNewYear + 2 * kOneHour) : -1;
  }
};

TEST_F(TypedTimeTest, TimeParserAcceptsAbsoluteAndRelativeFormats) {
  for (const char* text :
       {"2027-01-01T00:00:00Z", "2027-01-01T00:00:00.000000Z", "2027-01-01T01:00",
        "2026-12-31 19:00-05:00", "2027-01-01 00:00:00 UTC", "20270101T000000Z", "1798761600",
        "1798761600000", "2h", " 2h ago ", "120 min ago", "2 Hours ago", "7200s"})
    EXPECT_EQ(TimeOf(text), kNewYear) << text;
  EXPECT_EQ(TimeOf("2027-01-01"), kNewYear - kOneHour);
  EXPECT_EQ(TimeOf("2027-03-28 01:30"), TimeOf("2027-03-28T00:30Z"));  // just before summer time
  EXPECT_EQ(TimeOf("now"), kNewYear + 2 * kOneHour);
  EXPECT_EQ(TimeOf("9999w"), 0);
}

TEST_F(TypedTimeTest, TimeParserAcceptsDatesPrintedByTheCli) {
  for (const TimeMs at : {kNewYear, kNewYear + 200 * 24 * kOneHour})
    EXPECT_EQ(TimeOf(DescribeDate(at)), at);
}

// A misinterpreted time argument would revoke the wrong sessions.
TEST_F(TypedTimeTest, TimeParserRejectsAmbiguousAndInvalidInput) {
  for (const char* text : {"", "2", "2026", "6m", "-2h", "1.5h", "1h30min", "h", " ago", "13:05",
                           "26-12-31", "01/02/2026", "2026-02-30", "2026-12-31T25:00",
                           "2026-12-31 13:05 EST", "99999999999999999999d"})
    EXPECT_EQ(TimeOf(text), -1) << text;
}

TEST(AuditRecordTest, AuditParserAcceptsReformattedJson) {
  AuditRecord record;
  for (const char* json :
       {R"({"time":"2027-01-01T00:00:00.000Z","event":"end","user":"a,b}"})",
        R"({ "user": "a\u002cb}", "n": [1], "event": "end", "time": "2027-01-01T01:00:00+01:00" })",
        R"({"time":"2027-01-01T00:00:00Z","event":"end","user":"","user_hex":"612c627d"})"}) {
    ASSERT_TRUE(record.Parse(json)) << json;
    EXPECT_EQ(record.time(), kNewYear);
    EXPECT_EQ(record["user"], "a,b}");
  }
}

TEST(AuditRecordTest, AuditParserRejectsTruncatedAndMalformedLines) {
  const std::string json = R"({"time":"2027-01-01T00:00:00.000Z","event":"end","user":"ana"})";
  AuditRecord record;
  for (size_t size = 0; size < json.size(); ++size)
    EXPECT_FALSE(record.Parse(json.substr(0, size)));
  EXPECT_FALSE(record.Parse(json + json));
  EXPECT_FALSE(record.Parse(json + '\0' + 'x'));
  EXPECT_FALSE(record.Parse(R"({"time":"soon","event":"end"})"));
}

TEST(AuditRecordTest, AuditOutputEscapesUserNamesToPreventInjection) {
  AuditRecord record;
  ASSERT_TRUE(
      record.Parse(R"({"time":"2027-01-01","event":"end","user":"a\" account=b\n\u202e"})"));
  EXPECT_THAT(record.Text(), testing::EndsWith(R"( user="a\" account=b\n\xe2\x80\xae")"));
}

}  // namespace
}  // namespace cloakroom::incident
