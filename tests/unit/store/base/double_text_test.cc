#include "store/base/double_text.h"

#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <cstdlib>
#include <random>
#include <string>

namespace cloakroom {
namespace {

std::string ShortText(double value) {
  return std::string(DoubleText(value, DoubleStyle::kShort).view());
}

// Each text is a reply of Redis 7.4.7.
TEST(DoubleTextTest, ShortStyleIsThatOfRedis74) {
  for (const char* const text : {"0.1",
                                 "-2.5",
                                 "0",
                                 "-0",
                                 "inf",
                                 "-inf",
                                 "100000000000000000",
                                 "1700000000123456768",
                                 "4611686018427387904",
                                 "-4611686018427387904",
                                 "4611686018427389000",
                                 "1e+19",
                                 "0.000001",
                                 "1e-7",
                                 "0.0012345678",
                                 "1.2345678e-4",
                                 "12345.123456",
                                 "1.23451234567e+4",
                                 "5e-324",
                                 "1.7976931348623157e+308",
                                 "99999999999999990000000",
                                 "0.30000000000000004"})
    EXPECT_EQ(ShortText(std::strtod(text, nullptr)), text);
  EXPECT_EQ(ShortText(-std::nan("")), "nan");
}

TEST(DoubleTextTest, SeventeenDigitsAreThoseOfRedis70) {
  EXPECT_EQ(DoubleText(0.1, DoubleStyle::k17Digits).view(), "0.10000000000000001");
  EXPECT_EQ(DoubleText(1e17, DoubleStyle::k17Digits).view(), "1e+17");
}

TEST(DoubleTextTest, ShortTextParsesToTheSameValue) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 100'000; ++i) {
    const auto value = std::bit_cast<double>(random() >> (i % 2 == 0 ? 0 : random() % 64));
    if (std::isnan(value)) continue;
    ASSERT_EQ(std::strtod(ShortText(value).c_str(), nullptr), value);
  }
}

}  // namespace
}  // namespace cloakroom
