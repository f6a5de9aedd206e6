// Strings of a dump that are compressed with LZF.

#include <gtest/gtest.h>

#include <string>

#include "store/rdb/rdb_cursor.h"
#include "store/rdb/rdb_encode.h"
#include "tests/support/rdb_bytes.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr char kCompressed = '\xC3';  // the first byte of such a string

std::string Decoded(std::string_view string) {
  RdbCursor cursor(string, 0);
  std::string decoded = "an earlier string";
  const std::string_view text = cursor.String(decoded);
  return cursor.state() == RdbCursor::State::kBad ? "refused" : std::string(text);
}

std::string Unpacked(std::string_view packed, size_t size) {
  std::string string(1, kCompressed);
  AppendRdbLength(string, packed.size());
  AppendRdbLength(string, size);
  return Decoded(string.append(packed));
}

std::string Encoded(std::string_view text) {
  std::string string;
  AppendRdbString(string, text);
  return string;
}

TEST(LzfTest, KnownAnswers) {
  EXPECT_EQ(Unpacked(FromHex("02 616263"), 3), "abc");
  // One literal, then nine bytes and more from one byte back: the copy runs into what it makes.
  EXPECT_EQ(Unpacked(FromHex("00 61 e0 0a 00"), 20), std::string(20, 'a'));
  // A short copy: three bytes from three back.
  EXPECT_EQ(Unpacked(FromHex("02 616263 20 02"), 6), "abcabc");
  EXPECT_EQ(Unpacked("", 0), "");
}

TEST(LzfTest, RefusesInvalidStreams) {
  EXPECT_EQ(Unpacked(FromHex("02 6162"), 3), "refused") << "literals are cut off";
  EXPECT_EQ(Unpacked(FromHex("00 61 20"), 4), "refused") << "a copy is cut off";
  EXPECT_EQ(Unpacked(FromHex("00 61 e0"), 20), "refused") << "a long copy is cut off";
  EXPECT_EQ(Unpacked(FromHex("00 61 20 01"), 4), "refused") << "a copy of what is before the start";
  EXPECT_EQ(Unpacked(FromHex("02 616263"), 2), "refused") << "gives too much";
  EXPECT_EQ(Unpacked(FromHex("02 616263"), 4), "refused") << "gives too little";
  EXPECT_EQ(Unpacked(FromHex("02 616263"), 0), "refused") << "gives more than nothing";
  EXPECT_EQ(Unpacked(FromHex("00 61 20 01"), 0), "refused") << "an error is no empty string";
  EXPECT_EQ(Unpacked("", 1), "refused") << "is empty";
}

// The claimed size is checked against the largest possible one before memory is allocated.
TEST(LzfTest, RefusesASizeThatNoStreamCanGive) {
  EXPECT_EQ(Unpacked(FromHex("00 61 e0 0a 00"), size_t{1} << 40), "refused");
}

TEST(LzfTest, WhatIsPackedUnpacksToTheSame) {
  for (uint64_t seed = 1; seed <= SeedCount(200); ++seed) {
    SeededRandom random(seed);
    std::string bytes(random.Next() % 20000, '\0');
    const uint64_t letters = 1 + random.Next() % 200;  // few: much to copy
    for (char& each : bytes) each = static_cast<char>(random.Next() % letters);
    if (seed % 3 == 0) bytes += bytes.substr(0, bytes.size() / 2) + bytes;
    const std::string string = Encoded(bytes);
    EXPECT_LE(string.size(), bytes.size() + 5) << "seed " << seed;
    EXPECT_EQ(Decoded(string), bytes) << "seed " << seed;
  }
}

TEST(LzfTest, PacksOnlyWhatGetsSmallEnough) {
  const std::string packed = Encoded(std::string(1000, 'a'));
  EXPECT_EQ(packed[0], kCompressed);
  EXPECT_LE(packed.size(), 4 + 20U);
  EXPECT_EQ(Encoded("abcdefghijklmnopqrstuvwxyz"),
            "\x1A" + std::string("abcdefghijklmnopqrstuvwxyz"));
}

}  // namespace
}  // namespace cloakroom
