#include "store/rdb/rdb_session.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "store/operations/sessions/token.h"
#include "tests/support/rdb_file.h"
#include "tests/support/rdb_record.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

using ArgList = std::vector<std::string_view>;

class RdbSessionTest : public SessionTest {
 protected:
  /// The words of the hash that is exported of the only session.
  std::vector<std::string> Written() {
    Keyspace keys(1, 7);
    uint64_t sequence = 0;
    for (const auto& [time, ops] : shard.log) keys.Apply({++sequence, 1, time}, ops);
    const RdbReading reading = ReadRdb(ExportRdb(keys, shard.now).bytes);
    EXPECT_FALSE(reading.record.aux.contains(std::string(kDumpSnapshotField)));
    EXPECT_EQ(reading.error, "");
    std::vector<std::string> words;
    std::string word;
    for (const char each : reading.record.lines.at(0) + " ") {
      if (each != ' ') {
        word.push_back(each);
      } else {
        words.push_back(word);
        word.clear();
      }
    }
    return words;
  }
  static std::string Column(const std::vector<std::string>& words, std::string_view name) {
    const auto at = std::find(words.begin(), words.end(), name);
    return at == words.end() ? "none" : at[1];
  }
};

// The digits are those of sha256sum, so an application can compute the key from the token.
TEST_F(RdbSessionTest, ItsKeyHasTheHashOfItsToken) {
  EXPECT_EQ(RdbSessionKey(KeyOfToken("abc")), "session:ba7816bf8f01cfea414140de5dae2223");
}

// One byte holds a length of up to 63.
TEST_F(RdbSessionTest, ShortAndLongColumnsAreReadBack) {
  const std::string a(63, 'a');
  const std::string b(63, 'b');
  const std::string c(64, 'c');
  const std::string d(64, 'd');
  SessionRequest request = Request("ana");
  const ArgList fields = {a, b, c, "7", "long", d, "empty", ""};
  request.fields = fields;
  Create(request);
  const std::vector<std::string> words = Written();
  for (size_t i = 0; i < fields.size(); i += 2) EXPECT_EQ(Column(words, fields[i]), fields[i + 1]);
}

TEST_F(RdbSessionTest, IsAHashOfFieldsAndColumns) {
  SessionRequest request = Request("ana");
  const ArgList meta = {"ip", "10.0.0.1"};
  const ArgList fields = {"theme", "dark", "gone", "1", "@ns", "mine"};
  request.meta = meta;
  request.fields = fields;
  const IssuedSession made = Create(request);
  SetSessionRequest change;
  const ArgList gone = {"gone"};
  change.deleted = gone;
  EXPECT_EQ(Set(made.token, change), 2);

  const SessionView view = View(made.token);
  const std::vector<std::string> words = Written();
  EXPECT_EQ(words.at(1), RdbSessionKey(KeyOfToken(made.token)));
  EXPECT_EQ(words.at(2), "hash");
  EXPECT_EQ(Column(words, "@ns"), "shop");
  EXPECT_EQ(Column(words, "@user"), "ana");
  EXPECT_EQ(Column(words, "@handle"), HandleText(view.handle()));
  EXPECT_EQ(Column(words, "@version"), "2");
  EXPECT_EQ(Column(words, "@created"), std::to_string(view.created));
  EXPECT_EQ(Column(words, "@abs"), std::to_string(view.abs()));
  EXPECT_EQ(Column(words, "@slot"), std::to_string(KeyOfToken(made.token).slot()));
  EXPECT_EQ(Column(words, "@meta:ip"), "10.0.0.1");
  EXPECT_EQ(Column(words, "theme"), "dark");
  EXPECT_EQ(Column(words, "@field:@ns"), "mine") << "a field must not pass for a column";
  EXPECT_EQ(Column(words, "gone"), "none");
  EXPECT_EQ(words.back(), "@" + std::to_string(view.deadline()));
}

// Tokens are never stored in clear text.
TEST_F(RdbSessionTest, HoldsNoToken) {
  const IssuedSession made = Create("ana");
  for (const std::string& word : Written()) EXPECT_EQ(word.find(made.token), std::string::npos);
}

}  // namespace
}  // namespace cloakroom
