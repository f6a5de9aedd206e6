#include "client/cli/table/file/table_file.h"

#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <string>

#include "client/cli/table/key_groups.h"
#include "client/cli/table/requests.h"

namespace cloakroom::tables {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using namespace std::string_literals;

/// Parses a file, and formats each row as <id name=value ...>, <a b state since> or <error>.
/// Returns the error message if the whole file is rejected.
std::string RowsOf(std::string bytes, const FileOptions& options = {}) {
  auto text = TextFile::Open(FilePtr(fmemopen(bytes.data(), bytes.size(), "r")), options.encoding);
  if (!text) return text.error().message;
  Result<TableFile> file = TableFile::Open(*std::move(text), options);
  if (!file) return file.error().message;
  if (const auto checked = file->Check([](const Row&) { return Result<void>(); }); !checked)
    return checked.error().message;
  std::string rows;
  EXPECT_TRUE(file->Read([&](const Row& row) {
    std::string shown(row.id);
    for (const auto& [name, value] : row.fields) shown += fmt::format(" {}={}", name, value);
    if (options.kind == Kind::kFriends)
      shown += fmt::format(" {} {}{}", row.other, NameOf(row.state),
                           row.since ? " " + IsoTime(*row.since).substr(0, 10) : "");
    rows += fmt::format("<{}>", row.fault.empty() ? shown : row.fault);
    return Result<void>();
  }));
  return rows;
}

std::string PairsOf(std::string bytes) {
  return RowsOf(std::move(bytes), {.kind = Kind::kFriends});
}

std::string Utf16(std::u16string_view text, bool is_big_endian) {
  std::string bytes;
  for (const char16_t unit : text)
    for (const int shift : {0, 8})
      bytes += static_cast<char>(unit >> (is_big_endian ? 8 - shift : shift));
  return bytes;
}

TEST(TableFileTest, ImportReadsUtf8OrWhatTheMarkOrTheOptionSays) {
  const std::string clean = "<1 name=Jörg €>";
  EXPECT_EQ(RowsOf("id,name\n1,Jörg €\n"), clean);
  for (const char* const encoding : {"", "utf-8", "utf8"})
    EXPECT_EQ(RowsOf("\xEF\xBB\xBFid,name\n1,Jörg €", {.encoding = encoding}), clean);
  EXPECT_EQ(RowsOf("id,name\n1,J\xF6rg \x80\n", {.encoding = "windows-1252"}), clean);
  for (const bool is_big_endian : {false, true}) {
    const std::string name = is_big_endian ? "UTF-16BE" : "UTF-16LE";
    EXPECT_EQ(RowsOf(Utf16(u"id\tname\r\n1\tJörg €\r\n", is_big_endian), {.encoding = name}),
              clean);
    for (const std::string& encoding : {""s, "UTF-16"s, name})
      EXPECT_EQ(RowsOf(Utf16(u"\uFEFFid,name\n1,Jörg €\n", is_big_endian), {.encoding = encoding}),
                clean);
  }
  EXPECT_EQ(RowsOf("\xFF\xFE\0\0i\0\0\0d\0\0\0\n\0\0\0z\0\0\0"s), "<z>");
  EXPECT_EQ(RowsOf("id,v\n1,a\0b\n"s), "<1 v=a\0b>"s);
  // This converter holds back the last letter, which an accent might follow.
  EXPECT_EQ(RowsOf("id,v\n1,Lan", {.encoding = "WINDOWS-1258"}), "<1 v=Lan>");
}

// A guess would store Łukasz from Windows-1250 as £ukasz.
TEST(TableFileTest, ImportRefusesTheWholeFileForAnInvalidByte) {
  EXPECT_EQ(
      RowsOf("id,name\n1,\xA3ukasz\n"),
      "line 2 is not UTF-8. Save the file as CSV UTF-8, or pass --encoding, such as WINDOWS-1252");
  for (const char* const file :
       {"id,v\r\n1,ö\r\n2,\xF6\r\n", "id,v\r1,a\r2,\xC3", "id,v\n1,\"a\n\xED\xA0\x80\"\n",
        "\xEF\xBB\xBFid,v\n\n2,\xF4\x90\x80\x80\n", "[\n{\"id\":1},\n{\"id\":\"\xF6\"}]"}) {
    EXPECT_THAT(RowsOf(file), StartsWith("line 3 is not UTF-8")) << file;
    EXPECT_THAT(RowsOf(file, {.encoding = "UTF-8"}), StartsWith("line 3 is not UTF-8")) << file;
  }
  EXPECT_THAT(RowsOf("id,v\n1,\x81\n", {.encoding = "CP1252"}), StartsWith("line 2 is not CP1252"));
  EXPECT_THAT(RowsOf(Utf16(u"\uFEFFid\n1\n", false) + "2"), StartsWith("line 3 is not UTF-16LE"));
}

TEST(TableFileTest, ImportRefusesUtf16WithoutAMarkAndAMarkThatContradictsTheOption) {
  for (const bool is_big_endian : {false, true}) {
    for (const char* const encoding : {"", "UTF-8", "ISO-8859-1"})
      for (const std::u16string_view text : {u"id,v\n1,ö\n", u"Люди\nid\n1\n"})
        EXPECT_THAT(RowsOf(Utf16(text, is_big_endian), {.encoding = encoding}),
                    HasSubstr("--encoding, such as UTF-16LE or UTF-16BE"));
    for (const char* const encoding :
         {"UTF-8", "CP1250", "UTF-32", is_big_endian ? "UTF-16LE" : "UTF-16BE"})
      EXPECT_THAT(RowsOf(Utf16(u"\uFEFFid\n1\n", is_big_endian), {.encoding = encoding}),
                  HasSubstr("it has the byte order mark of UTF-16"));
  }
  EXPECT_EQ(RowsOf("\xEF\xBB\xBFv,id\nö,1\n", {.encoding = "CP1250"}),
            "line 1 is not CP1250: it has the byte order mark of UTF-8. Omit --encoding");
}

// Rows of 11 bytes put the ends of the chunks inside characters, and between CR and LF.
TEST(TableFileTest, ImportFindsAnInvalidByteInTheLastLineOfALargeFile) {
  std::string file = "id,v\r\n";
  for (int row = 0; row < 140'000; ++row) file += "1,€😀\r\n";
  EXPECT_THAT(RowsOf(file + "2,\xF6"), StartsWith("line 140002 is not UTF-8"));
}

TEST(TableFileTest, ImportTakesALineUpToItsLimitWithAllItsCells) {
  const FileOptions options{.separator = ',', .map = {{"v", "-"}}};
  const std::string line = "1," + std::string(kRecordBytesMax - 2, 'x');
  EXPECT_EQ(RowsOf("id,v\n" + line + "\r\n2,\n", options), "<1><2>");
  EXPECT_EQ(RowsOf("id,v\n" + line + "x\n2,\n", options), "line 2: it has more than 8388608 bytes");
  const std::string gap(5000, ',');
  EXPECT_EQ(RowsOf("id" + gap + "v\n1" + gap + "a\n"), "<1 v=a>");
}

TEST(TableFileTest, TimeInAZoneHasTheOffsetFromBeforeAChangeOfTheClocks) {
  TimeOptions options;
  ASSERT_TRUE(absl::LoadTimeZone("Europe/Berlin", &options.zone));
  const auto utc = [&](const char* text) { return IsoTime(ParseTime(text, options)->unix_ms); };
  EXPECT_EQ(utc("2024-07-01 12:00:00.250"), "2024-07-01T10:00:00.250Z");
  EXPECT_EQ(utc("2024-03-31 02:30"), "2024-03-31T01:30:00.000Z");
  EXPECT_EQ(utc("2024-10-27 02:30"), "2024-10-27T00:30:00.000Z");
}

TEST(TableFileTest, ImportDetectsSpreadsheetDelimitersAndHeaders) {
  for (const char* const file :
       {"id,email\r1,a\r2,b\r", "id|email\n1|a\n2|b\n", "sep=;\r\nid;email\r\n1;a\r\n2;b\r\n",
        "Users, May\n\n ID ;Email;;\n1;a;;\n;;;\n  \n2;b;;\n", "id, email\n1, \"a\"\n2, b\n",
        "ID\nid,email\n1,a\n2,b\n", "\"id\"\t\"email\"\n\"1\"\t\"a\"\n\"2\"\t\"b\"",
        "email,id\na,1\nemail,id\nb,2\n"})
    EXPECT_EQ(RowsOf(file), "<1 email=a><2 email=b>") << file;
}

TEST(TableFileTest, ImportKeepsLiteralQuotesAndBackslashes) {
  for (const std::string value : {" a ", "C:\\new", "a\\\\b", "a\\nb", "end\\", "5\" disk",
                                  "\"Bob\" Smith", "\"open", "NULL"})
    EXPECT_EQ(RowsOf(fmt::format("id,v,w\n1,{},x\n2,y,\"z\"\n", value)),
              fmt::format("<1 v={} w=x><2 v=y w=z>", value));
  EXPECT_EQ(RowsOf("id,v\n1,\"dir\\\"\n2,\"\\N\"\n3,\\N\n"), "<1 v=dir\\><2 v=\\N><3>");
  EXPECT_EQ(RowsOf("id\tv\n1\t\"Bob\"\n2\tC:\\temp\n3\tNULL\n"),
            "<1 v=\"Bob\"><2 v=C:\\temp><3 v=NULL>");
}

TEST(TableFileTest, ImportReadsPostgresAndMysqlDumps) {
  const std::string clean = "<1 v=\"a\"\n\t\\><2>";
  EXPECT_EQ(RowsOf("id,v\n1,\"\"\"a\"\"\n\t\\\"\n2,\n"), clean);
  // The following input is in the text format of psql.
  EXPECT_EQ(RowsOf("id\tv\n1\t\"a\"\\n\\t\\\\\n2\t\\N\n\\.\n"), clean);
  // The following input is in the format of `mysql --batch`.
  EXPECT_EQ(RowsOf("id\tv\n1\t\"a\"\\n\\t\\\\\n2\tNULL\n"), clean);
  // MySQL's INTO OUTFILE writes no header row.
  const FileOptions named{.columns = {"id", "v"}};
  EXPECT_EQ(RowsOf("1\t\"a\"\\\n\\\t\\\\\n2\t\\N\n", named), clean);
  EXPECT_EQ(RowsOf("1,\"\\\"a\\\"\\\n\t\\\\\"\n2,\\N\n", named), clean);
}

// A single cell may look like a different CSV dialect than the file as a whole.
TEST(TableFileTest, ImportDetectsTheCsvDialectFromTheWholeFile) {
  EXPECT_EQ(RowsOf("id\tv\n1\tPlan A:\\nrun\n2\t\\N\n"), "<1 v=Plan A:\nrun><2>");
  EXPECT_EQ(RowsOf("id\tv\n1\t\"a, b\"\n2\tc\\\\d\n"), "<1 v=\"a, b\"><2 v=c\\d>");
  EXPECT_EQ(RowsOf("id\tv\r\n1\t\"a, b\"\r\n2\tc\\\\d\r\n"), "<1 v=a, b><2 v=c\\\\d>");
  EXPECT_EQ(RowsOf("id,v\n1,\"a\\\nb\"\n2,\\N\n"), "<1 v=a\nb><2>");
  EXPECT_EQ(RowsOf("id\tv\r\n1\tNULL\r\n2\tCORP\\nina\r\n"), "<1 v=NULL><2 v=CORP\\nina>");
  EXPECT_EQ(RowsOf("1\t\"a\n2\t\\N\n3\tb\\\\\"\n", {.columns = {"id", "v"}}),
            "<1 v=\"a><2><3 v=b\\\">");
  // The following input is in the CSV format of psql, with tabs as delimiters.
  EXPECT_EQ(RowsOf("id\tv\n1\t\"a\nb\"\n2\tC:\\new\n3\t\\N\n4\tend\\\n"),
            "<1 v=a\nb><2 v=C:\\new><3><4 v=end\\>");
  EXPECT_THAT(PairsOf("1,1735650300,1735650301\n"), HasSubstr("--columns"));
}

TEST(TableFileTest, ImportErrorsNameTheLineAndColumn) {
  EXPECT_THAT(RowsOf("id,v\n1,\"a\nb\"\n1.2E+15,c\n"),
              HasSubstr("<line 4, column 1 (id): '1.2E+15'"));
  EXPECT_THAT(RowsOf("id\tv\n1\tCORP\\bob\n"), StartsWith("line 2, column 2 (v): the backslash"));
  EXPECT_THAT(RowsOf("id,v\n1\n"), StartsWith("<line 2, column 2 (v): the row ends"));
  EXPECT_THAT(RowsOf("id,v\n1,a,b\n"), StartsWith("<line 2, column 3: there is a value"));
  EXPECT_THAT(RowsOf("id,Email,email\n1,a,b\n"),
              StartsWith("line 1: column 3 (email) has the name"));
  EXPECT_THAT(RowsOf("1,a@example.org\n"), HasSubstr("--columns"));
  EXPECT_THAT(PairsOf("a,b,since\n1,2,01/02/2024\n"), StartsWith("line 2, column 3 (since)"));
  EXPECT_EQ(RowsOf("id\n1.2E+15\n", {.any_ids = true}), "<1.2E+15>");
}

TEST(TableFileTest, ImportFlagsOnlyIdsThatASpreadsheetHasMangled) {
  for (const char* const id : {"1,2E+15", "1e+15", "12.0", "1,234", "1 234 567", "#REF!", "Total"})
    EXPECT_NE(WhyIdLooksDamaged(id, true), "") << id;
  for (const char* const id : {"007", "12e34", "ana", "1.2.3", "-5", "u.1"})
    EXPECT_EQ(WhyIdLooksDamaged(id, true), "") << id;
}

TEST(TableFileTest, ImportInfersDayAndMonthOrderFromTheWholeColumn) {
  EXPECT_EQ(PairsOf("a,b,since\n1,2,01/02/2024\n1,3,13/02/2024\n"),
            "<1 2 friends 2024-02-01><1 3 friends 2024-02-13>");
  EXPECT_EQ(PairsOf("a,b,since\n1,2,01/02/2024\n1,3,02/13/2024\n"),
            "<1 2 friends 2024-01-02><1 3 friends 2024-02-13>");
}

TEST(TableFileTest, FriendImportInfersTheRequesterFromColumnNames) {
  for (const char* const file : {"status,friend_id,user_id\npending,2,1\n", "1\t2\tsent\n",
                                 "id,requester_id,addressee_id,state\n9,1,2,SENT\n",
                                 "Friends, all\nvon,nach,state\n1,2,sent\n"})
    EXPECT_EQ(PairsOf(file), "<1 2 sent>") << file;
  EXPECT_EQ(PairsOf("1|2\n3|4\n"), "<1 2 friends><3 4 friends>");
  EXPECT_THAT(PairsOf("ana,bo\ncy,di\n"), HasSubstr("--columns"));
}

TEST(TableFileTest, FriendImportNeverMistakesARowIdForAUserId) {
  for (const char* const header : {"id,friendUserId,userId", "id,friend_id,initiator",
                                   "pk,receiverid,senderid", "friendship_id,userBId,userAId"})
    EXPECT_EQ(PairsOf(header + ",status\n9,2,1,pending\n"s), "<1 2 sent>") << header;
  for (const char* const header :
       {"id,who,friend_id", "id,user_email,friend_id", "id,x_id,y_id", "id,low_id,high_id"})
    EXPECT_THAT(PairsOf(header + ",status\n9,2,1,pending\n"s), HasSubstr("--map")) << header;
  EXPECT_EQ(PairsOf("id,friend_id\n1,2\n"), "<1 2 friends>");
  EXPECT_THAT(PairsOf(R"([{"id":8,"friend":2},{"id":9,"user":1,"friend":2}])"),
              StartsWith("line 1, row 2: its id"));
}

TEST(TableFileTest, FriendImportIgnoresOnlyIrrelevantColumnsByDefault) {
  EXPECT_EQ(PairsOf("a,b,note,created_at,updated_at\n1,2,x,,\n"), "<1 2 friends>");
  for (const std::string name : {"accepted", "action_user_id", "deletedAt", "seit"})
    for (const std::string& file :
         {fmt::format("a,b,{}\n1,2,0\n", name), fmt::format(R"([{{"a":1,"b":2,"{}":0}}])", name)}) {
      EXPECT_THAT(PairsOf(file), testing::EndsWith("--map " + name + "=-"));
      EXPECT_EQ(RowsOf(file, {.kind = Kind::kFriends, .map = {{name, "-"}}}), "<1 2 friends>");
    }
}

TEST(TableFileTest, FriendImportChecksAllValuesBeforeIgnoringAnUnknownColumn) {
  const std::string head = "user_id,friend_id,is_close,extra\nana,bo,1,\nana,cy,0,";
  for (const char* const value : {"", "NULL", "school", "met in Rome", "0.75"})
    EXPECT_EQ(PairsOf(head + value), "<ana bo friends><ana cy friends>") << value;
  for (const char* const value : {"cy", "f", "-1", "False", "BLOCKED", "in", "<-", "3 May 2020"})
    EXPECT_THAT(PairsOf(head + value), testing::EndsWith("--map extra=-")) << value;
  for (const char* const file : {"x_id,who,friend_id\n1,ana,bo\n", "seq,friend_id,state\n1,2,\n",
                                 "a,b,accepted_at\n1,2,\n", "a,b,type\n1,2,enemy\n"})
    EXPECT_THAT(PairsOf(file), HasSubstr("--map")) << file;
}

TEST(TableFileTest, ColumnMappingsApplyToEveryFileFormat) {
  for (const char* const file :
       {"Nr;Mail\n1;a\n", R"({"nr":1,"mail":"a"})", R"([{"nr":1,"mail":"a"}])"})
    EXPECT_EQ(RowsOf(file, {.map = {{"nr", "id"}, {"mail", "email"}}}), "<1 email=a>") << file;
  EXPECT_EQ(RowsOf(R"({"id":1,"fields":{"m":"a"}})", {.map = {{"m", "email"}}}), "<1 email=a>");
  EXPECT_EQ(RowsOf(R"({"id":1,"p":[{"m":"a"}]})", {.map = {{"p.0.m", "email"}, {"p", "-"}}}),
            "<1 email=a>");
  EXPECT_THAT(RowsOf("id\n1\n", {.map = {{"m", "email"}}}),
              StartsWith("--map m=email: there is no"));
  EXPECT_EQ(RowsOf(R"({"id":1})", {.columns = {"id"}}), "<1>");
  EXPECT_THAT(RowsOf("nr,post\nx,a@b\n", {.columns = {"id", "email"}}),
              StartsWith("line 1 may be a header"));
  EXPECT_THAT(RowsOf("user1,user2\nuser7,user9\n", {.kind = Kind::kFriends, .columns = {"a", "b"}}),
              HasSubstr("line 1 may be a header"));
  EXPECT_EQ(RowsOf("ana,pk\nbo,de\n", {.columns = {"id", "c"}}), "<ana c=pk><bo c=de>");
  EXPECT_THAT(RowsOf("a,b,state,s\n", {.kind = Kind::kFriends, .map = {{"s", "state"}}}),
              HasSubstr("--map state=-"));
  EXPECT_EQ(RowsOf("id\n", {.has_no_header = true, .columns = {"id"}}), "<id>");
}

TEST(TableFileTest, ImportFindsIdAndEmailInExportsOfOtherServices) {
  for (const char* const file :
       {"[\n {\n  \"id\": \"p|1\",\n  \"email\": \"a@b\"\n }\n]",
        "{\n \"user_id\": \"p|1\",\n \"email\": \"a@b\"\n}", "user_id,email\n\"'p|1\",\"'a@b\"\n",
        "id,primary_email_address\np|1,a@b\n",
        R"({"meta":{"a":[1]},"users":[{"localId":"p|1","email":"a@b"}],"total":1})",
        R"([{"model":"auth.group","pk":1,"fields":{"name":"]\"}"}},
            {"model":"auth.user","pk":"p|1","fields":{"email":"a@b"}}])"})
    EXPECT_EQ(RowsOf(file), "<p|1 email=a@b>") << file;
  EXPECT_EQ(RowsOf("x,a@b,true" + std::string(21, ',') + "5,,,,,\n"),
            "<x email=a@b emailverified=true createdat=5>");
  EXPECT_THAT(RowsOf(R"({"_id":{"$oid":"5d"},"connection":"db"})"), StartsWith("<auth0|5d "));
  EXPECT_THAT(RowsOf(R"({"data":[{"id":"u","primary_email_address_id":"2","email_addresses":
      [{"id":"1","email_address":"old"},{"id":"2","email_address":"a@b"}]}]})"),
              HasSubstr(" email=a@b>"));
  const std::string two = R"([{"model":"a.user","pk":1,"fields":{}},
                              {"model":"b.user","pk":2,"fields":{}}])";
  EXPECT_THAT(RowsOf(two), HasSubstr("--model"));
  EXPECT_EQ(RowsOf(two, {.model = "b.User"}), "<2>");
  EXPECT_EQ(RowsOf(R"({"data":[{"id":2}],"id":1})"), R"(<1 data=[{"id":2}]>)");
  EXPECT_THAT(RowsOf(R"([{"id":1},)"), StartsWith("line 1: the JSON is not closed"));
}

// Any other column would give the users ids that their sessions do not have.
TEST(TableFileTest, ImportNamesTheFlagThatRemovedDjangosIds) {
  EXPECT_THAT(RowsOf(R"([{"model":"auth.user","fields":{"username":"ana"}}])"),
              HasSubstr("without --natural-primary"));
  EXPECT_THAT(
      PairsOf(R"([{"model":"a.friend","pk":9,"fields":{"user":["ana"],"friend":["bob"]}}])"),
      HasSubstr("without --natural-foreign"));
}

TEST(TableFileTest, ImportRemovesFormulaEscapesOnlyFromCloakroomExports) {
  EXPECT_EQ(RowsOf("\xEF\xBB\xBFid,Tel\n1,'+1\n"), "<1 tel='+1>");
  EXPECT_EQ(RowsOf("id;Tel;#cloakroom\r\n1;'+1;\r\n"), "<1 Tel=+1>");
}

TEST(TableFileTest, ImportParsesCommonTimestampFormats) {
  for (const char* const text :
       {"1735650300", "1735650300000", "1735650300.0", "2024-12-31T13:05:00Z", "20241231130500",
        "2024-12-31 13:05:00.000000+00", "2024-12-31 18:35+05:30", "2024/12/31 08:05:00 -0500",
        "20241231T130500Z", "31.12.2024 13:05", "12/31/2024 1:05 PM", "12/31/24 13:05",
        "31-Dec-24 13:05", "December 31st, 2024 at 1:05pm", "Tue Dec 31 13:05:00 UTC 2024",
        "Tue, 31 Dec 2024 13:05:00 GMT", "31. Dezember 2024, 13:05"})
    EXPECT_EQ(ParseTime(text, {}).value_or(ParsedTime()).unix_ms, 1'735'650'300'000) << text;
  EXPECT_EQ(IsoTime(ParseTime("45657.5", {.unit = TimeUnit::kDays})->unix_ms),
            "2024-12-31T12:00:00.000Z");
  for (const TimeMs time : {TimeMs{0}, TimeMs{5}, kDeadlineMax})
    EXPECT_EQ(ParseTime(IsoTime(time), {})->unix_ms, time);
  for (const char* const text : {"45657", "2023-02-29", "1969-12-31", "2024-12-31 13:05 CST",
                                 "1.73565E+12", "2024-12-31 25:00", "soon", "13/13/2024"})
    EXPECT_FALSE(ParseTime(text, {})) << text;
}

// The file is read in chunks, whose boundaries fall inside characters, quotes and line endings.
TEST(TableFileTest, ImportReadsRowsThatSpanBufferBoundaries) {
  std::string file = "id,v\r\n";
  std::string rows;
  for (int id = 0; id < 70'000; ++id) {
    file += fmt::format("{},\"€\"\"\r\n€\"\r\n", id);
    rows += fmt::format("<{} v=€\"\r\n€>", id);
  }
  EXPECT_TRUE(RowsOf(file) == rows);
}

TEST(TableFileTest, JsonLinesExportRoundTripsArbitraryBytes) {
  const std::string odd = "\xFF\0\"\n"s;
  std::string file;
  AppendJsonUser(file, " 1.0", std::vector<Field>{{"id", ""}, {"Name", odd}});
  AppendJsonUser(file, odd, std::vector<Field>{{odd, "é"}});
  EXPECT_EQ(RowsOf(file), fmt::format("< 1.0 id= Name={0}><{0} {0}=é>", odd));
  EXPECT_EQ(RowsOf("{\"ID\":7,\"a\":null,\"b\":true}\n{\n" + std::string(9999, '[')),
            "<7 b=true><line 2: it is not one JSON object><line 3: its JSON is nested too deeply>");
}

TEST(TableFileTest, ImportDoesNotMistakeAKeycloakRealmForAUser) {
  for (const char* const list : {"users", "clients"})
    EXPECT_EQ(RowsOf(fmt::format(R"({{"id":"r","realm":"shop","{}":[{{"id":"a"}}]}})", list)),
              "<line 1: it is a Keycloak realm. Extract its users with: jq .users FILE>");
  EXPECT_EQ(RowsOf(R"({"id":"a","realm":"shop"})"), "<a realm=shop>");
}

TEST(TableFileTest, ImportDoesNotMistakeAListOfUsersForAUser) {
  EXPECT_THAT(RowsOf(R"([{"id":"r","realm":"shop","sslRequired":"all"}])"),
              HasSubstr("jq '.[].users' FILE"));
  for (const char* const file :
       {R"({"id":1,"users":[{"id":2}]})", R"({"id":1,"members":[{"id":2,"email":"a"}]})",
        "{\"id\":1,\"users\":[\n{\"id\":2}\n]}"})
    EXPECT_THAT(RowsOf(file), HasSubstr("it holds a list of users")) << file;
  EXPECT_EQ(RowsOf(R"({"id":1,"users":[{}]})", {.map = {{"users", "users"}}}), "<1 users=[{}]>");
  EXPECT_THAT(RowsOf(R"({"users":[{"id":1}]} {"id":2})"), HasSubstr("not all rows are in"));
  // SQLite's output for a join can contain duplicate column names.
  EXPECT_THAT(RowsOf(R"([{"id":1,"id":2}])"), HasSubstr("has the name of column 1"));
}

/// Builds a CSV line as firebase-tools does, with `text` in the given column.
std::string FirebaseLine(size_t columns, std::string id, size_t column, std::string text) {
  std::vector<std::string> cells(columns);
  cells[0] = std::move(id);
  cells[2] = "true";
  cells[23] = "5";
  cells[column] = std::move(text);
  return fmt::format("{},\n", fmt::join(cells, ","));
}

TEST(TableFileTest, FirebaseRowsAreImportedCorrectlyOrRejected) {
  EXPECT_EQ(RowsOf(FirebaseLine(52, "x", 28, "7") + FirebaseLine(52, "y", 50, "\"a,\nb\"")),
            "<x emailverified=true createdat=5 apple.rawid=7>"
            "<y emailverified=true createdat=5 yahoo.displayname=a,\nb>");
  EXPECT_THAT(RowsOf(FirebaseLine(28, "x", 5, R"("Bo")")), HasSubstr(R"(displayname="Bo" )"));
  const std::vector<std::pair<size_t, const char*>> damages = {
      {5, "a\nb"},     {5, R"("a", b")"},        {6, "data:image/png;base64,AA"},
      {22, "w_1,100"}, {27, R"({"a":1,"b":2})"}, {27, R"("{""a"":""\"""}")"}};
  for (const size_t columns : {28, 52})
    for (const auto& [column, text] : damages) {
      const std::string rows =
          RowsOf(FirebaseLine(columns, "x", column, text) + FirebaseLine(columns, "y", 1, ""));
      EXPECT_THAT(rows, StartsWith("<line 1, ")) << text;
      EXPECT_THAT(rows, testing::EndsWith("as JSON><y emailverified=true createdat=5>")) << text;
    }
  EXPECT_THAT(RowsOf(FirebaseLine(52, "x", 31, "a,b")), StartsWith("<line 1, "));
  EXPECT_THAT(RowsOf(FirebaseLine(28, "x", 5, "\"Bo") + FirebaseLine(28, "y", 5, "Al\"")),
              StartsWith("<line 1, column 6"));
}

// SQLite's list output mode neither quotes nor escapes values.
TEST(TableFileTest, RowsWithShiftedOrMergedCellsAreImportedCorrectlyOrRejected) {
  EXPECT_THAT(RowsOf("id|v|w\n1|a|b|\n2|c|\n"), StartsWith("<line 2, column 4: the row has 4"));
  EXPECT_EQ(RowsOf("id,v\n1,a,\n2,b,\n"), "<1 v=a><2 v=b>");
  for (const char* const rest : {"b", "\nb", "b|c"})
    EXPECT_THAT(RowsOf(fmt::format("id|v|w\n1|x|a\n{}\n2|y|z\n", rest)),
                testing::MatchesRegex("<line 2, column 3 .*line break.*<2 v=y w=z>"));
  EXPECT_THAT(RowsOf("v|id\na\nb|1\n"), HasSubstr("<line 3, column 1 (v): the previous line"));
  EXPECT_EQ(RowsOf("id|v\n1|\"a\n2|b\"\n"), "<1 v=\"a><2 v=b\">");
  EXPECT_THAT(RowsOf("1,\"a\n2,b\"\n", {.columns = {"id", "v"}}), HasSubstr("enclose other rows"));
  EXPECT_EQ(RowsOf("id,v\n1,\"a\n2,b\"\n"), "<1 v=a\n2,b>");
  EXPECT_EQ(RowsOf("1\ta\rb\n2\tc\n", {.columns = {"id", "v"}}), "<1 v=a\rb><2 v=c>");
}

TEST(TableFileTest, FriendImportRequiresAStateIfRowsMayBePendingRequests) {
  for (const char* const file :
       {"senderId,receiverId\n1,2\n", "request_id,a,b\n9,1,2\n", "a,b,status\n1,2,\n3,4,accepted\n",
        R"([{"a":1,"b":2},{"a":3,"b":4,"state":"friends"}])",
        R"({"model":"app.friendrequest","pk":9,"fields":{"from_user":1,"to_user":2}})"}) {
    EXPECT_THAT(PairsOf(file), HasSubstr("--default-state")) << file;
    EXPECT_THAT(RowsOf(file, {.kind = Kind::kFriends, .default_state = State::kSent}),
                StartsWith("<1 2 sent>"));
  }
  EXPECT_THAT(RowsOf("a,b\n1,2\n", {.kind = Kind::kFriends, .name = "invitations.csv"}),
              HasSubstr("--default-state"));
}

// A quadratic parser would take minutes for a row with 100,000 members.
TEST(TableFileTest, ImportParsesVeryWideRowsInLinearTime) {
  std::string members;
  for (int i = 0; i < 100'000; ++i) members += fmt::format(R"("m{}":{{}},)", i);
  EXPECT_THAT(RowsOf(R"({"id":1,"v":{)" + members + R"("z":0}})"), HasSubstr("TOOBIG"));
  EXPECT_THAT(RowsOf("{" + members + R"("id":1})"), HasSubstr("TOOBIG"));
}

TEST(TableFileTest, RequestEncodingRoundTripsItsArguments) {
  const ArgList args = {"USER.CREATE", "", "a\r\n$1\r\n"};
  EXPECT_EQ(ArgsOf(Request(args)), args);
}

TEST(TableFileTest, KeyGroupsCollectDuplicateKeysInLineOrder) {
  KeyGroups groups;
  for (uint64_t line = 0; line < 2000; ++line)
    ASSERT_TRUE(groups.Add(std::to_string(line % 1000), line));
  int count = 0;
  EXPECT_TRUE(groups.ForEach([&](std::span<const KeyGroups::Item> group) {
    count += group.size() == 2 && group[0].line + 1000 == group[1].line ? 1 : 0;
    return Result<void>();
  }));
  EXPECT_EQ(count, 1000);
}

}  // namespace
}  // namespace cloakroom::tables
