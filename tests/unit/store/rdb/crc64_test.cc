#include "store/rdb/crc64.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

// The check value in the definition of this checksum, for the digits 1 to 9.
TEST(Crc64Test, KnownAnswers) {
  EXPECT_EQ(Crc64(0, "123456789"), 0xe9c6d914c4b8d9caU);
  EXPECT_EQ(Crc64(0, ""), 0U);
}

// Bytes come in pieces of any size; 64 or sixteen are taken at a time, and the rest one by one.
TEST(Crc64Test, PiecesGiveTheSameAsTheWhole) {
  std::string bytes;
  for (int i = 0; i < 400; ++i) bytes.push_back(static_cast<char>(i * 37));
  uint64_t whole = 0;
  for (const char& byte : bytes) whole = Crc64(whole, {&byte, 1});
  for (size_t cut = 0; cut <= bytes.size(); ++cut)
    EXPECT_EQ(Crc64(Crc64(0, bytes.substr(0, cut)), bytes.substr(cut)), whole) << cut;
}

}  // namespace
}  // namespace cloakroom
