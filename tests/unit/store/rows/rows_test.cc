#include <gtest/gtest.h>
#include <utf8proc.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "store/rows/folding.h"
#include "store/rows/friendship.h"
#include "store/rows/ids.h"
#include "store/rows/unique_value.h"
#include "store/rows/user_row.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

class RowsTest : public testing::Test {
 protected:
  void Commit() {
    keys_.Apply({++sequence_, 1, 1000}, batch_.bytes());
    batch_.Clear();
  }
  [[nodiscard]] static std::string IndexOf(std::string_view field, std::string_view value) {
    const Result<std::optional<RowKey>> key = IndexKey("web", field, value);
    return key ? key->value_or(RowKey()).bytes : key.error().message;
  }

  Keyspace keys_{16, 1};
  WriteBatch batch_;
  uint64_t sequence_ = 0;
};

// Names may contain braces, which SlotOf would treat as a hash tag.
TEST_F(RowsTest, RowKeyHashesToItsSlotEvenIfItContainsBraces) {
  for (uint32_t slot = 0; slot < kSlotCount; ++slot)
    ASSERT_EQ(RowKey::In(kUsersDb, slot, "}{x}").slot(), slot);
  EXPECT_EQ(UserKey("{a}", "x{7}").slot(), SlotOf("7"));
  EXPECT_EQ(FriendListKey("web", "7", FriendState::kSent).slot(), kSlotCount + SlotOf("7"));
}

// Rows and their keys are stored on disk, so their encoding must not change.
TEST_F(RowsTest, RowAndRowKeyEncodingsAreStable) {
  EXPECT_EQ(UserKey("web", "7").bytes.substr(3),
            "}\3web\1"
            "7");
  EXPECT_EQ(RowKey::In(kUsersDb, 0).bytes, std::string("{\0\0}", 4));
  EXPECT_EQ(IndexOf("email", "Ana@example.org").substr(4),
            std::string("\xc9\xc9\x32\x52\x7e\x69\xe2\x12\x44\xf9\xf5\x32\x7f\x10\x02\x00", 16));
  const std::vector<std::string_view> fields = {"y", "old", "x", "", "y", "z"};
  EXPECT_EQ(*UserRow().Next({}, fields), std::string("\1\2\1x\0\1y\1z", 9));
}

TEST_F(RowsTest, EmailsAndUsernamesAreCaseFoldedButOtherUniqueFieldsAreNot) {
  EXPECT_EQ(IndexOf("email", " JÖRG\t"), IndexOf("email", "jo\u0308rg"));
  EXPECT_EQ(IndexOf("username", "ＳＴＲＡßE\u00a0"), IndexOf("username", "Stra\u00adsse"));
  EXPECT_NE(IndexOf("email", "ana"), IndexOf("username", "ana"));
  EXPECT_NE(IndexOf("unique:x", "Ana"), IndexOf("unique:x", "ana"));
  EXPECT_EQ(IndexOf("email", "  "), "");
  EXPECT_EQ(IndexOf("email", "\xff"), "email is not valid UTF-8");
  EXPECT_EQ(CheckPortable("email", "\u0378").error().message,
            "email has a character that Unicode has not assigned");
  EXPECT_EQ(IndexKey("web", "unique:x", std::string(1025, 'x')).error().code, Code::kOutOfRange);
}

// Existing index entries were computed with utf8proc_map, so FoldText must give the same results.
TEST_F(RowsTest, CaseFoldingMatchesUtf8proc) {
  const auto expect_same = [](const std::u32string& codes) {
    std::string text;
    for (const char32_t code : codes) {
      utf8proc_uint8_t bytes[4];
      text.append(bytes, bytes + utf8proc_encode_char(static_cast<int32_t>(code), bytes));
    }
    utf8proc_uint8_t* const folded =
        utf8proc_NFKC_Casefold(reinterpret_cast<const utf8proc_uint8_t*>(text.c_str()));
    EXPECT_EQ(FoldText(text), std::string(reinterpret_cast<const char*>(folded))) << text;
    std::free(folded);
  };
  std::u32string pool = U"aAsoI\u00ad\u034f\u0344\u0345\u0f73\u1100\u1161\u11a8\u1fb7\uac00\uff9e";
  const size_t special = pool.size();
  for (char32_t code = 1; code < 0x30000; code = code == 0xD7FF ? 0xE000 : code + 1) {
    expect_same({code});
    if (utf8proc_get_property(static_cast<int32_t>(code))->combining_class != 0) pool += code;
  }
  SeededRandom random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::u32string codes;
    for (uint64_t left = random.Below(30); left > 0; --left)
      codes += pool[random.Below(round % 2 == 0 ? pool.size() : 3 * special)];
    expect_same(codes);
  }
}

// Sorting 800,000 combining marks by swapping neighbors would take an hour.
TEST_F(RowsTest, CaseFoldingReordersLongRunsOfCombiningMarks) {
  std::string above;
  std::string below;
  for (int i = 0; i < 400'000; ++i) {
    above += "\u0301";
    below += "\u0316";
  }
  EXPECT_TRUE(FoldText("Q" + above + below) == "q" + below + above);
}

// U+50000 represents a character that is known only to the newer utf8proc that wrote the row.
TEST_F(RowsTest, UserRowFromANewerUnicodeVersionKeepsItsIndexEntries) {
  const std::vector<std::string_view> fields = {"email", "a@b", "username", "Li\U00050000"};
  const std::string bytes = *UserRow().Next({}, fields);
  const UserRow row(bytes);
  EXPECT_TRUE(row.Has("web", IndexOf("username", "li\U00050000")));
  EXPECT_FALSE(row.Has("web", IndexOf("email", "former@b")));
  EXPECT_TRUE(row.MayHave("web", IndexOf("username", "li\U00050001")));
  EXPECT_FALSE(CheckPortable("username", "\uA7CB")) << "a capital letter since Unicode 16";
}

TEST_F(RowsTest, UserCountIncludesOnlyOwnedSlots) {
  for (const char* const id : {"1", "2", "2"}) UserKey("web", id).Put(keys_, "\1", batch_);
  UserKey("blog", "2").Put(keys_, "\1", batch_);
  Commit();
  EXPECT_EQ(keys_.OwnUsers("web"), 2U);
  const SlotSet own = SlotSet().set(SlotOf("1"));
  const SlotSet held;
  keys_.SetOwnSlots(&own, &held);
  EXPECT_EQ(keys_.OwnUsers("web"), 1U);
  keys_.ForEachRowNamespace([](std::string_view ns) { EXPECT_EQ(ns, "web"); });
  keys_.SetOwnSlots(nullptr, nullptr);
  batch_.FlushDb(kUsersDb);
  Commit();
  EXPECT_EQ(keys_.OwnUsers("web"), 0U);
}

TEST_F(RowsTest, IdSequenceStopsAtItsMaximumWithoutRepeatingAValue) {
  EXPECT_EQ(*TakeIds(keys_, "web", 2, kIdMax - 3, batch_), kIdMax - 2);
  Commit();
  EXPECT_FALSE(TakeIds(keys_, "web", 2, 0, batch_));
  EXPECT_EQ(*TakeIds(keys_, "web", 1, 5, batch_), kIdMax);
  Commit();
  EXPECT_FALSE(TakeIds(keys_, "web", 1, 0, batch_));
}

TEST_F(RowsTest, UuidsKeepIncreasingWhenTheClockIsSetBack) {
  SeededRandom random(1);
  UuidMaker maker;
  std::string last = maker.Next(0x017f22e279b0, random);
  EXPECT_EQ(last.substr(0, 15), "017f22e2-79b0-7");
  for (const TimeMs wall : {0x017f22e279b0, 0x017f22e279b0, 0x017f22e00000, 0x017f22e279b1}) {
    const std::string next = maker.Next(wall, random);
    EXPECT_EQ(next.size(), 36U);
    EXPECT_NE(std::string_view("89ab").find(next[19]), std::string_view::npos) << next;
    EXPECT_GT(next, std::exchange(last, next));
  }
}

// Many friendships share a timestamp, and the one at the cursor is deleted between two pages.
TEST_F(RowsTest, FriendListPaginationReturnsEachFriendOnceDespiteDeletions) {
  for (int i = 0; i < 300; ++i) {
    PutFriendRow(keys_, {"web", "a", fmt::format("-{}", i)}, {FriendState::kFriends, i / 50},
                 batch_);
    Commit();
  }
  const RowKey list = FriendListKey("web", "a", FriendState::kFriends);
  std::vector<std::pair<double, std::string>> listed;
  std::string cursor = "0";
  do {
    const FriendPage page = *ListFriends(keys_, list, cursor, 7);
    for (const Scored& each : page.users) listed.emplace_back(each.score, each.member);
    cursor = page.cursor;
    PutFriendRow(keys_, {"web", "a", listed.back().second}, {}, batch_);
    Commit();
  } while (cursor != "0");
  EXPECT_EQ(std::set(listed.begin(), listed.end()).size(), 300U);
  EXPECT_EQ(listed.size(), 300U);
  EXPECT_TRUE(std::ranges::is_sorted(listed, std::greater()));
}

}  // namespace

}  // namespace cloakroom
