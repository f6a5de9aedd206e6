#include "store/base/text/dated_name.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cloakroom {
namespace {

using testing::HasSubstr;

constexpr TimeMs kSecond = 1000;
constexpr TimeMs kDay = 86'400 * kSecond;
constexpr TimeMs kTime = 1'798'678'805'999;  // 2026-12-31 01:00:05.999 UTC

DatedName Name(std::string_view pattern) { return DatedName::Parse(pattern).value(); }

TEST(DatedNameTest, NamesTellTheirTimeInUtc) {
  EXPECT_EQ(Name("nightly-%Y%m%d.img").At(kTime), "nightly-20261231.img");
  EXPECT_EQ(Name("%F").At(kTime), "2026-12-31");
  EXPECT_EQ(Name("100%%-%d.%m.%Y_%H-%M-%S").At(kTime), "100%-31.12.2026_01-00-05");
  EXPECT_EQ(DatedName::ParseAny("daily-%d.img")->At(kTime), "daily-31.img");
}

TEST(DatedNameTest, WhatWasWrittenIsReadBack) {
  for (const char* pattern : {"%Y", "%Y%m", "%m-%Y", "a%Y%m%db", "%F %H", "%Y%%%m%d%H%M%S"}) {
    const DatedName name = Name(pattern);
    for (TimeMs time = 0; time < 100'000 * kDay; time += 97 * kDay + 12'345'678) {
      const std::string written = name.At(time);
      const std::optional<TimeMs> read = name.TimeOf(written);
      ASSERT_TRUE(read) << written;
      EXPECT_LE(*read, time);
      EXPECT_EQ(name.At(*read), written);
    }
  }
  EXPECT_EQ(Name("x%Y%m%d").TimeOf("x19700102"), kDay);
}

// KEEP deletes files whose names are recognised. So similar names must not be.
TEST(DatedNameTest, NothingElseIsRead) {
  const DatedName name = Name("nightly-%Y%m%d.img");
  for (const char* other : {"", "nightly-.img", "nightly-20261231", "nightly-20261231.img.gz",
                            "nightly-20261231.IMG", "nightly-2026123.img", "nightly-202612311.img",
                            "nightly-20261301.img", "nightly-20260230.img", "nightly-20260000.img",
                            "nightly-2026 101.img", "nightly--0261231.img", "nightly-+2612311.img",
                            "weekly-20261231.img", "nightly-%Y%m%d.img", "xnightly-20261231.img"})
    EXPECT_FALSE(name.TimeOf(other)) << other;
  EXPECT_FALSE(Name("%Y-%m-%Y").TimeOf("2026-12-2025")) << "the name has two different years";
  EXPECT_FALSE(Name("%F %H%M").TimeOf("2026-12-31 2400"));
  EXPECT_FALSE(Name("%F %H%M").TimeOf("2026-12-31 2360"));
}

TEST(DatedNameTest, ErrorsNameWhatIsWrong) {
  const auto error = [](std::string_view pattern) {
    const Result<DatedName> name = DatedName::Parse(pattern);
    return name ? "none" : name.error().message;
  };
  EXPECT_THAT(error("nightly-%y%m%d"), HasSubstr("'%y'"));
  EXPECT_THAT(error("%Y-%B"), HasSubstr("'%B'"));
  EXPECT_THAT(error("%Y%"), HasSubstr("'%'"));
  EXPECT_THAT(error("nightly.img"), HasSubstr("needs a name with the date"));
  EXPECT_THAT(error("100%%"), HasSubstr("needs a name with the date"));
  EXPECT_THAT(error("%m%d"), HasSubstr("%d but no %Y"));
  EXPECT_THAT(error("%Y%d"), HasSubstr("%d but no %m"));
  EXPECT_THAT(error("%F-%M"), HasSubstr("%M but no %H"));
}

}  // namespace
}  // namespace cloakroom
