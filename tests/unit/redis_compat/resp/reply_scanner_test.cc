#include "redis_compat/resp/reply_scanner.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {
namespace {

using Scanned = ReplyScanner::Status;

/// The replies in `bytes`, which arrive in pieces of `piece_bytes`. Pushes begin with "push ". What
/// is unfinished is left out, and an error ends the list as "error".
std::vector<std::string> Split(std::string_view bytes, size_t piece_bytes) {
  std::vector<std::string> replies;
  std::string reply;
  ReplyScanner scanner;
  for (size_t at = 0; at < bytes.size(); at += piece_bytes) {
    std::string_view piece = bytes.substr(at, piece_bytes);
    while (!piece.empty()) {
      const ReplyScanner::Step step = scanner.Next(piece);
      if (step.status == Scanned::kError) {
        replies.emplace_back("error");
        return replies;
      }
      reply += piece.substr(0, step.consumed);
      piece.remove_prefix(step.consumed);
      EXPECT_EQ(scanner.unfinished(), step.status == Scanned::kNeedMore);
      if (step.status == Scanned::kNeedMore) break;
      replies.push_back((scanner.is_push() ? "push " : "") + reply);
      reply.clear();
    }
  }
  return replies;
}

// Wherever the network tears the bytes, the same replies are found.
TEST(ReplyScannerTest, FindsTheEndOfEachKindOfReply) {
  const std::vector<std::string> replies = {
      "+OK\r\n",
      "-ERR no\r\n",
      ":-12\r\n",
      "$5\r\nhello\r\n",
      "$0\r\n\r\n",
      "$-1\r\n",
      "$4\r\n\r\n\r\n\r\n",
      "*0\r\n",
      "*-1\r\n",
      "*3\r\n:1\r\n*2\r\n$1\r\na\r\n*0\r\n$-1\r\n",
      "_\r\n",
      ",1.5\r\n",
      "#t\r\n",
      "(12345678901234567890\r\n",
      "=6\r\ntxt:ab\r\n",
      "!5\r\nERR a\r\n",
      "~2\r\n+a\r\n+b\r\n",
      "%2\r\n+a\r\n:1\r\n+b\r\n%1\r\n+c\r\n_\r\n",
      "|1\r\n+ttl\r\n:3\r\n*2\r\n+a\r\n|1\r\n+x\r\n*1\r\n+y\r\n+b\r\n",
  };
  std::string all;
  for (const std::string& reply : replies) all += reply;
  for (size_t piece_bytes = 1; piece_bytes <= all.size(); ++piece_bytes)
    EXPECT_EQ(Split(all, piece_bytes), replies) << "pieces of " << piece_bytes;
}

TEST(ReplyScannerTest, PushesAreToldFromReplies) {
  const std::string bytes = "+a\r\n>2\r\n+message\r\n$1\r\nx\r\n*1\r\n+b\r\n";
  const std::vector<std::string> expected = {"+a\r\n", "push >2\r\n+message\r\n$1\r\nx\r\n",
                                             "*1\r\n+b\r\n"};
  for (size_t piece_bytes = 1; piece_bytes <= bytes.size(); ++piece_bytes)
    EXPECT_EQ(Split(bytes, piece_bytes), expected) << "pieces of " << piece_bytes;
}

// EXEC answers an array if it was executed, and a null if a watched key has changed.
TEST(ReplyScannerTest, TellsWhetherTheReplyHasElements) {
  const auto has_elements = [](std::string_view reply) {
    ReplyScanner scanner;
    EXPECT_EQ(scanner.Next(reply).status, Scanned::kEnd) << reply;
    return scanner.has_elements();
  };
  EXPECT_TRUE(has_elements("*1\r\n*0\r\n"));
  EXPECT_FALSE(has_elements("*0\r\n"));
  EXPECT_FALSE(has_elements("*-1\r\n"));
  EXPECT_FALSE(has_elements("_\r\n"));
  EXPECT_FALSE(has_elements("-EXECABORT x\r\n"));
}

TEST(ReplyScannerTest, OtherBytesAreAnError) {
  const std::vector<std::string> error = {"error"};
  for (const char* bytes : {"GET k\r\n", "\r\n", "$x\r\n", "$\r\n", "$1-\r\n", "*?\r\n",
                            "$1234567890123\r\n", "*999999999999\r\n*999999999999\r\n"})
    EXPECT_EQ(Split(bytes, 100), error) << bytes;
}

}  // namespace
}  // namespace cloakroom
