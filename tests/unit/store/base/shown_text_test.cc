#include "store/base/text/shown_text.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace cloakroom {
namespace {

// If an application keeps sessions in plain keys, the name of a key is enough to log in.
TEST(ShownTextTest, NoKeyIsShownWhole) {
  EXPECT_EQ(RedactedKey("sess:0f1e2d3c4b5a69788796a5b4c3d2e1f0"), "sess:0f1e2d3...");
  EXPECT_EQ(RedactedKey("jobs"), "j...");
  for (size_t size = 0; size < 200; ++size)
    EXPECT_LE(RedactedKey(std::string(size, 'k')).size(), std::min<size_t>(size / 3, 12) + 3);
}

// A line break in a key would let its owner write lines of the log.
TEST(ShownTextTest, AKeyCannotForgeALine) {
  EXPECT_EQ(RedactedKey("a\n\x80 5:M 24 Dec"), "a?? ...");
}

// A Redis repeats an unknown command with its arguments in the error.
TEST(ShownTextTest, AnswersDoNotRepeatOurWords) {
  EXPECT_EQ(RedactedReply("ERR unknown command 'AUTH', with args beginning with: 'hunter2' "),
            "ERR unknown command 'AUTH'");
  EXPECT_EQ(RedactedReply("ERR unknown command `AUTH`, with args beginning with: `hunter2`, "),
            "ERR unknown command `AUTH`");
  EXPECT_EQ(RedactedReply("WRONGPASS no"), "WRONGPASS no");
}

}  // namespace
}  // namespace cloakroom
