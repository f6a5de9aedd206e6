#include "redis_compat/http/metrics_text.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

namespace cloakroom {
namespace {

std::string Escaped(std::string_view value) {
  std::string out;
  AppendLabelValue(out, value);
  return out;
}

TEST(MetricsText, WritesTheTextFormat) {
  MetricsText text("an old page");
  text.Counter("logins_total", "Logins.", 7);
  text.Begin(MetricsText::Type::kGauge, "keys", "Keys of a database.");
  text.Add(uint64_t{1} << 63, {{"db", "0"}, {"kind", "a\"b"}});
  text.Add(0.25, {{"db", "1"}});
  EXPECT_EQ(text.Take(),
            "# HELP cloakroom_logins_total Logins.\n"
            "# TYPE cloakroom_logins_total counter\n"
            "cloakroom_logins_total 7\n"
            "# HELP cloakroom_keys Keys of a database.\n"
            "# TYPE cloakroom_keys gauge\n"
            "cloakroom_keys{db=\"0\",kind=\"a\\\"b\"} 9223372036854775808\n"
            "cloakroom_keys{db=\"1\"} 0.25\n");
}

// Each bucket counts the durations of those before it, too.
TEST(MetricsText, WritesAHistogramInSeconds) {
  MetricsText text;
  constexpr std::array<int64_t, 2> kBounds = {500, 1'000'000};
  constexpr std::array<uint64_t, 3> kCounts = {3, 0, 2};
  text.Histogram("turn_seconds", "Turns.", kBounds, kCounts, 2'500'000);
  EXPECT_EQ(text.Take(),
            "# HELP cloakroom_turn_seconds Turns.\n"
            "# TYPE cloakroom_turn_seconds histogram\n"
            "cloakroom_turn_seconds_bucket{le=\"0.0005\"} 3\n"
            "cloakroom_turn_seconds_bucket{le=\"1\"} 3\n"
            "cloakroom_turn_seconds_bucket{le=\"+Inf\"} 5\n"
            "cloakroom_turn_seconds_sum 2.5\n"
            "cloakroom_turn_seconds_count 5\n");
}

TEST(MetricsText, EscapesLabelValues) {
  EXPECT_EQ(Escaped("web"), "web");
  EXPECT_EQ(Escaped("a\\b\"c\nd"), "a\\\\b\\\"c\\nd");
  EXPECT_EQ(Escaped("caf\u00e9 \u20ac \U0001F9E5"), "caf\u00e9 \u20ac \U0001F9E5");
}

// Prometheus drops a whole page for one value that is no UTF-8, and applications choose the names
// of namespaces.
TEST(MetricsText, LabelValuesAreAlwaysUtf8) {
  EXPECT_EQ(Escaped("a\xff"), "a%FF");
  EXPECT_EQ(Escaped("a%FF"), "a%25FF") << "different names must stay different";
  EXPECT_EQ(Escaped("\xc3"), "%C3") << "the character is cut";
  EXPECT_EQ(Escaped("\xc0\xaf"), "%C0%AF") << "too long a form";
  EXPECT_EQ(Escaped("\xed\xa0\x80"), "%ED%A0%80") << "a surrogate";
}

}  // namespace
}  // namespace cloakroom
