#include "store/rdb/rdb_reader.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/collections/stream_groups.h"
#include "store/rdb/listpack_writer.h"
#include "tests/support/rdb_bytes.h"
#include "tests/support/rdb_record.h"

namespace cloakroom {
namespace {

using Lines = std::vector<std::string>;

/// The lines that a file of `items` gives, or its error.
Lines Read(const RdbBytes& items, std::string_view header = "REDIS0012") {
  RdbBytes file;
  file.Raw(header).Raw(items.bytes).End();
  const RdbReading whole = ReadRdb(file.bytes);
  const RdbReading torn = ReadRdb(file.bytes, 1);
  EXPECT_EQ(torn.record.lines, whole.record.lines) << "pieces of one byte must give the same";
  EXPECT_EQ(torn.error, whole.error);
  if (!whole.error.empty()) return {"refused: " + whole.error};
  EXPECT_EQ(whole.taken, file.bytes.size());
  return whole.record.lines;
}

RdbBytes Key(int type, std::string_view key) { return RdbBytes{}.Byte(type).String(key); }

TEST(RdbReaderTest, ReadsStringsInEveryForm) {
  const std::string long_text(20000, 'x');
  RdbBytes items;
  items.Raw(Key(0, "plain").String("value").bytes);
  items.Raw(Key(0, "empty").String("").bytes);
  items.Raw(Key(0, "int8").Byte(0xC0).Int<int8_t>(-128).bytes);
  items.Raw(Key(0, "int16").Byte(0xC1).Int<int16_t>(-32768).bytes);
  items.Raw(Key(0, "int32").Byte(0xC2).Int<int32_t>(2147483647).bytes);
  items.Raw(Key(0, "lzf").Byte(0xC3).Length(5).Length(20).Raw(FromHex("0061e00a00")).bytes);
  items.Raw(Key(0, "14 bits").String(std::string(64, 'y')).bytes);
  items.Raw(Key(0, "32 bits").String(long_text).bytes);
  items.Raw(Key(0, "64 bits").Byte(0x81).Int(__builtin_bswap64(3)).Raw("abc").bytes);
  items.Byte(0).Byte(0xC0).Byte(7).String("the key is a number");
  EXPECT_EQ(Read(items),
            (Lines{"0 plain string value", "0 empty string ", "0 int8 string -128",
                   "0 int16 string -32768", "0 int32 string 2147483647",
                   "0 lzf string " + std::string(20, 'a'),
                   "0 14 bits string " + std::string(64, 'y'), "0 32 bits string " + long_text,
                   "0 64 bits string abc", "0 7 string the key is a number"}));
}

TEST(RdbReaderTest, ReadsHashesInEveryForm) {
  RdbBytes items;
  items.Raw(Key(4, "plain").Length(2).String("f").String("v").String("g").String("w").bytes);
  items.Raw(Key(9, "zipmap").String(FromHex("01 01 66 01 00 76 ff")).bytes);
  items.Raw(Key(13, "ziplist").String(FromHex("11000000 0d000000 0200 000166 030176 ff")).bytes);
  items.Raw(Key(16, "listpack").String(FromHex("0d000000 0200 816602 817602 ff")).bytes);
  EXPECT_EQ(Read(items), (Lines{"0 plain hash f v g w", "0 zipmap hash f v", "0 ziplist hash f v",
                                "0 listpack hash f v"}));
}

TEST(RdbReaderTest, ReadsSetsInEveryForm) {
  RdbBytes items;
  items.Raw(Key(2, "plain").Length(2).String("a").String("b").bytes);
  items.Raw(Key(11, "intset").String(FromHex("02000000 02000000 0100 0200")).bytes);
  items.Raw(Key(20, "listpack").String(FromHex("0c000000 0200 0501 816102 ff")).bytes);
  EXPECT_EQ(Read(items), (Lines{"0 plain set a b", "0 intset set 1 2", "0 listpack set 5 a"}));
}

// Redis 7.4 keeps deadlines of fields: beside the earliest of them, or in a third element. Its
// release candidates had them as they are.
TEST(RdbReaderTest, TellsDeadlinesOfFields) {
  RdbBytes items;
  items.Raw(Key(24, "times").Int<int64_t>(1000).Length(2).bytes);
  items.Length(0).String("f").String("v").Length(6).String("g").String("w");
  items.Raw(Key(25, "listpack").Int<int64_t>(5).bytes);
  items.String(FromHex("17000000 0600 816602 817602 0001 816702 817702 0501 ff"));
  items.Raw(Key(22, "old").Length(1).Length(70).String("f").String("v").bytes);
  items.Raw(Key(23, "old listpack").String(FromHex("0f000000 0300 816602 817602 0701 ff")).bytes);
  EXPECT_EQ(Read(items), (Lines{"0 times hash g w(@1005) f v", "0 listpack hash g w(@5) f v",
                                "0 old hash f v(@70)", "0 old listpack hash f v(@7)"}));
}

// Later versions add types, but change none. So files without new types can be read.
TEST(RdbReaderTest, ReadsLaterVersionsAsFarAsTheirTypesAreKnown) {
  const RdbBytes known = Key(0, "k").String("v");
  for (const char* const header :
       {"REDIS0015", "REDIS0017", "REDIS9999", "VALKEY081", "VALKEY999"}) {
    EXPECT_EQ(Read(known, header), Lines{"0 k string v"});
    EXPECT_NE(Read(Key(60, "k"), header).at(0).find("not 60; a newer"), std::string::npos);
  }
  EXPECT_EQ(Read(RdbBytes{}.Byte(252).Int<int64_t>(5).Byte(241).Raw(known.bytes), "REDIS0016"),
            Lines{"0 k string v @5"});
  EXPECT_NE(Read(RdbBytes{}.Byte(242), "VALKEY081").at(0).find("not 242; a newer"),
            std::string::npos);
}

std::string ListpackOf(std::initializer_list<std::string_view> elements) {
  ListpackWriter writer;
  for (const std::string_view each : elements) writer.Add(each);
  return std::string(writer.Finish());
}

/// Defines the hash templates 0, with the field f, and 70, with the fields 7 and name.
RdbBytes Templates() {
  RdbBytes items = RdbBytes{}.Byte(242).Length(0).Length(1).String("f");
  return items.Byte(242).Length(70).Length(2).Byte(0xC0).Byte(7).String("name");
}

TEST(RdbReaderTest, ReadsHashesWithTemplatesAsOrdinaryOnes) {
  const std::string names = ListpackOf({"a", ""});
  RdbBytes items = Templates();
  items.Raw(Key(30, "shared listpack").String(ListpackOf({"70", "1", "ana"})).bytes);
  items.Raw(Key(29, "listpacks").Length(0).String(names).String(ListpackOf({"0", "1", "x"})).bytes);
  items.Raw(Key(32, "shared values").Length(70).Byte(0xC0).Byte(2).String("ben").bytes);
  items.Raw(Key(29, "names").Length(1).Length(1).String("g").String(ListpackOf({"9", "w"})).bytes);
  items.Raw(Key(31, "values").Length(0).String(names).String("2").String("y").bytes);
  items.Raw(Key(31, "strings").Length(1).Length(1).String("h").String("z").bytes);
  items.Byte(252).Int<int64_t>(5).Raw(Key(32, "other").Length(0).String("v").bytes);
  EXPECT_EQ(Read(items, "REDIS0015"),
            (Lines{"0 shared listpack hash 7 1 name ana", "0 listpacks hash a 1  x",
                   "0 shared values hash 7 2 name ben", "0 names hash g w", "0 values hash a 2  y",
                   "0 strings hash h z", "0 other hash f v @5"}));
}

TEST(RdbReaderTest, RefusesMalformedTemplates) {
  const auto error = [](const RdbBytes& items) {
    const std::string line = Read(Templates().Raw(items.bytes), "REDIS0015").at(0);
    return line.substr(line.find("expected ") + 9);
  };
  EXPECT_EQ(error(Templates()), "the id of a new hash template, not 0");
  EXPECT_EQ(error(RdbBytes{}.Byte(242).Length(1).Length(0)), "a hash template with fields");
  EXPECT_EQ(error(Key(29, "k").Length(0).String(ListpackOf({}))), "a hash template with fields");
  EXPECT_EQ(error(Key(29, "k").Length(0).String("x")), "a listpack of field names");
  EXPECT_EQ(error(Key(31, "k").Length(2)), "a form of field names, not 2");
  EXPECT_EQ(error(Key(32, "k").Length(5)), "the id of a hash template, not 5");
  EXPECT_EQ(error(Key(30, "k").String(ListpackOf({"5", "v"}))), "the id of a hash template, not 5");
  for (const std::string& values : {ListpackOf({}), ListpackOf({"0"}), ListpackOf({"x", "v"}),
                                    ListpackOf({"0", "v", "w"}), std::string("x")})
    EXPECT_EQ(error(Key(30, "k").String(values)), "a listpack of an id and a value for each field");
}

TEST(RdbReaderTest, SkipsValkeysPathHashes) {
  RdbBytes items = Key(23, "paths").Length(3).String("a").Length(2);
  items.String("f").String("v").String("g").String("w").String("none").Length(0);
  items.String("").Length(1).String("f").Byte(0xC0).Byte(1);
  items.Raw(Key(23, "empty").Length(0).bytes).Raw(Key(0, "after").String("v").bytes);
  EXPECT_EQ(Read(items, "VALKEY081"),
            (Lines{"0 paths passed over: path hash", "0 empty passed over: path hash",
                   "0 after string v"}));
}

// From version 12 on, Redis and Valkey use the same type numbers for different types.
TEST(RdbReaderTest, ReadsValkeysOwnForm) {
  RdbBytes items;
  items.Byte(243).String("job").Length(1).Length(0).Length(100);
  items.Raw(Key(22, "hash").Length(2).String("f").String("v").Int<int64_t>(-1).bytes);
  items.String("g").String("w").Int<int64_t>(99);
  EXPECT_EQ(Read(items, "VALKEY080"), Lines{"0 hash hash g w(@99) f v"});
  EXPECT_TRUE(Read(items, "REDIS0012").at(0).starts_with("refused"));
}

TEST(RdbReaderTest, TheAttributesOfAKeyApplyOnlyToThatKey) {
  RdbBytes items;
  items.Byte(250).String("redis-ver").String("7.0.15");
  items.Byte(254).Length(3).Byte(251).Length(3).Length(2);
  items.Byte(252).Int<int64_t>(1700000000123).Byte(248).Length(1000);
  items.Raw(Key(0, "a").String("1").bytes);
  items.Byte(253).Int<int32_t>(1700000000).Byte(249).Byte(200);
  items.Raw(Key(2, "b").Length(1).String("m").bytes);
  items.Raw(Key(0, "c").String("3").bytes);
  items.Byte(252).Int<int64_t>(-5).Raw(Key(0, "long past").String("4").bytes);
  items.Byte(252).Int<int64_t>(INT64_MAX).Raw(Key(0, "far ahead").String("5").bytes);
  EXPECT_EQ(Read(items), (Lines{"3 a string 1 @1700000000123 idle=1000",
                                "3 b set m @1700000000000 frequency=200", "3 c string 3",
                                "3 long past string 4 @1",
                                "3 far ahead string 5 @" + std::to_string(kDeadlineMax)}));
}

// Unsupported types are skipped exactly, so that the next key can be read.
TEST(RdbReaderTest, PassesOverOtherTypes) {
  RdbBytes items;
  items.Raw(Key(7, "module").Length(123456).bytes);
  items.Length(2).Length(300).Length(1).Length(0).Length(3).Int<uint32_t>(0);
  items.Length(4).Int<uint64_t>(0).Length(5).String("opaque").Length(0);
  items.Raw(Key(0, "after").String("v").bytes);
  EXPECT_EQ(Read(items), (Lines{"0 module passed over: module", "0 after string v"}));
}

TEST(RdbReaderTest, ReadsListsWithEmptyAndPlainNodes) {
  const std::string empty = FromHex("07000000 0000 ff");
  RdbBytes items = Key(18, "empty").Length(1).Length(2).String(empty);
  items.Raw(Key(18, "list").Length(3).Length(2).String(empty).Length(1).String("x").bytes);
  items.Length(2).String(FromHex("09000000 0100 07 01 ff"));
  EXPECT_EQ(Read(items), Lines{"0 list list x 7"});
}

// A sorted set could not order it.
TEST(RdbReaderTest, RefusesAScoreThatIsNoNumber) {
  for (const RdbBytes& items :
       {Key(3, "z").Length(1).String("a").Byte(253), Key(3, "z").Length(1).String("a").String("x"),
        Key(5, "z").Length(1).String("a").Int(UINT64_MAX)})
    EXPECT_EQ(Read(items), Lines{"refused: offset 15: expected a score that is a number"});
}

/// A stream of the form that its type says, with groups, consumers and pending entries.
RdbBytes Stream(int type, char owned = 'a') {
  const auto id = [](int letter) { return std::string(16, static_cast<char>(letter)); };
  const int pending = type == 27 ? 3 : 2;
  RdbBytes bytes = Key(type, "stream");
  bytes.Length(0).Length(0);
  for (int i = 0; i < (type == 15 ? 2 : 7); ++i) bytes.Length(1000);
  bytes.Length(2);
  for (const std::string_view group : {"busy", "idle"}) {
    bytes.String(group).Length(1).Length(2);
    if (type != 15) bytes.Length(3);
    const bool busy = group == "busy";
    bytes.Length(busy ? static_cast<uint64_t>(pending) : 0);
    for (int i = 0; busy && i < pending; ++i) bytes.Raw(id('a' + i)).Int<int64_t>(5).Length(1);
    bytes.Length(busy ? 2 : 0);
    for (int i = 0; busy && i < 2; ++i) {
      bytes.String(i == 0 ? "ana" : "bob").Int<int64_t>(5);
      if (type >= 21) bytes.Int<int64_t>(6);
      bytes.Length(static_cast<uint64_t>(2 * i));
      for (int j = 0; j < 2 * i; ++j) bytes.Raw(id(j == 0 ? owned : 'b'));
    }
    if (type == 27) bytes.Length(busy ? 1 : 0).Raw(busy ? id('c') : "");
  }
  if (type < 26) return bytes;
  bytes.Length(100).Length(100).Length(2).String("silent").Length(0).String("producer").Length(2);
  for (int i = 0; i < 2; ++i) bytes.String("message").Length(uint64_t{1} << 40).Length(0);
  bytes.Length(2).Length(0);
  return bytes;
}

TEST(RdbReaderTest, ReadsTheConsumerGroupsOfEachForm) {
  using enum GroupElement::Kind;
  const auto id = [](char letter) { return StreamId::Of(std::string(16, letter)); };
  for (const int type : {15, 19, 21, 26, 27}) {
    const int64_t read = type == 15 ? 0 : 3;
    const TimeMs active = type >= 21 ? 6 : 5;
    std::vector<GroupElement> elements = {{kGroup, "busy", {}, {1, 2}, read},
                                          {kConsumer, "busy", "ana", {}, 0, 5, active},
                                          {kConsumer, "busy", "bob", {}, 0, 5, active},
                                          {kPending, "busy", "bob", id('a'), 1, 5},
                                          {kPending, "busy", "bob", id('b'), 1, 5}};
    if (type == 27) {
      elements.push_back({kConsumer, "busy"});
      elements.push_back({kPending, "busy", "", id('c'), 1, 5});
    }
    elements.push_back({kGroup, "idle", {}, {1, 2}, read});
    std::string expected;
    for (const GroupElement& element : elements)
      VisitGroupElement(element, [&expected](const Element& each) {
        expected.append(" ").append(each.name).append(" ").append(each.value);
      });
    const Lines lines = Read(Stream(type).Raw(Key(0, "after").String("v").bytes));
    ASSERT_EQ(lines.size(), 2U) << lines[0];
    EXPECT_TRUE(lines[0].ends_with(expected)) << type;
    EXPECT_EQ(lines[1], "0 after string v");
  }
}

TEST(RdbReaderTest, ConsumerMustOwnAPendingEntryAlone) {
  for (const char owned : {'b', 'z'})
    EXPECT_TRUE(Read(Stream(19, owned)).back().ends_with("that has no other consumer")) << owned;
}

TEST(RdbReaderTest, StreamNodeIsValidated) {
  // Each character of `node` is an element of the listpack.
  const auto read = [](std::string_view node, uint64_t length) {
    ListpackWriter writer;
    for (const char& each : node)
      if (each != ' ') writer.Add({&each, 1});
    const std::string_view listpack = writer.Finish();
    RdbBytes items = Key(15, "s").Length(1).String(std::string(16, '\0')).String(listpack);
    return Read(items.Length(length).Length(9).Length(0).Length(0)).at(0);
  };
  const std::string plain = read("201f0 210a4 0301gc6", 2);
  EXPECT_TRUE(plain.starts_with("0 s stream"));
  EXPECT_EQ(read("211f0 210a4 320b4 0301gc6", 2), plain) << "a deleted entry is skipped";
  EXPECT_TRUE(read("201f0 210a4 210b4", 2).ends_with("ascending ids in a stream"));
  EXPECT_TRUE(read("101f0 200a4", 1).ends_with("ascending ids in a stream"));
  EXPECT_TRUE(read("101f0 210a4", 2).ends_with("the stream length 1, not 2"));
  for (const char* const node :
       {"", "201f0 210a4", "101f0 210a", "109f0", "1000 2103", "101f0 2x0a4"})
    EXPECT_TRUE(read(node, 1).ends_with("the entries of a stream node")) << node;
}

TEST(RdbReaderTest, PassesOverArrays) {
  RdbBytes items = Key(28, "array").Length(4).Length(1).Length(70000);
  items.Length(0).Length(3).String("short").Length(1).Length(1).Int<int64_t>(-1);
  items.Length(2).Length(2).Raw("8 bytes.").Length(70000).Length(0).String("longer");
  items.Raw(Key(28, "no cursor").Length(1).Length(0).Length(0).Length(3).String("x").bytes);
  items.Raw(Key(0, "after").String("v").bytes);
  EXPECT_EQ(Read(items), (Lines{"0 array passed over: array", "0 no cursor passed over: array",
                                "0 after string v"}));
  EXPECT_EQ(Read(Key(28, "k").Length(1).Length(0).Length(0).Length(4)),
            Lines{"refused: offset 15: expected a kind of element of an array, not 4"});
}

// The metadata stand between the deadline of a key and its type.
TEST(RdbReaderTest, KeepsAKeyWhoseMetadataItSkips) {
  const RdbBytes deadline = RdbBytes{}.Byte(252).Int<int64_t>(1700000000123);
  const std::string key = Key(0, "k").String("v").bytes;
  RdbBytes items = deadline;
  items.Byte(243).Length(2).Raw("AAAA").Length(5).String("opaque").Length(0);
  items.Raw("BBBB").Length(2).Length(7).Length(0).Raw(key);
  EXPECT_EQ(Read(items, "REDIS0013"), Read(RdbBytes(deadline).Raw(key)));
  EXPECT_EQ(ReadRdb(RdbBytes{}.Raw("REDIS0013").Raw(items.bytes).End().bytes).counters.module_data,
            1U);
}

TEST(RdbReaderTest, SkipsRecordsThatAreNoKeys) {
  RdbBytes items;
  items.Byte(245).String("#!lua name=mylib");
  items.Byte(247).Length(123456).Length(2).Length(1).Length(5).String("opaque").Length(0);
  items.Byte(244).Length(1).Length(2).Length(3);
  items.Raw(Key(0, "after").String("v").bytes);
  EXPECT_EQ(Read(items), Lines{"0 after string v"});
  RdbBytes file;
  file.Raw("REDIS0010").Raw(items.bytes).End();
  const RdbReader::Counters counters = ReadRdb(file.bytes).counters;
  EXPECT_EQ(counters.functions, 1U);
  EXPECT_EQ(counters.module_data, 1U);
  EXPECT_EQ(counters.keys, 1U);
  EXPECT_EQ(counters.bytes, file.bytes.size());
}

// Old servers had errors that let empty values into a file; Redis drops them without a word.
TEST(RdbReaderTest, PassesOverEmptyValues) {
  RdbBytes items;
  items.Raw(Key(4, "a").Length(0).bytes).Raw(Key(2, "b").Length(0).bytes);
  items.Raw(Key(16, "c").String(FromHex("07000000 0000 ff")).bytes);
  items.Raw(Key(0, "after").String("v").bytes);
  EXPECT_EQ(Read(items), Lines{"0 after string v"});
}

TEST(RdbReaderTest, ALargeCollectionComesByParts) {
  RdbBytes items = Key(4, "large").Length(5000);
  std::string expected = "0 large hash";
  for (int i = 0; i < 5000; ++i) {
    items.String("f" + std::to_string(i)).String("v");
    expected += " f" + std::to_string(i) + " v";
  }
  EXPECT_EQ(Read(items), Lines{expected});
}

// A file may be followed by something else: commands, on a connection or in an append-only file.
TEST(RdbReaderTest, TakesNothingBehindTheEnd) {
  RdbBytes file;
  file.Raw("REDIS0011").Raw(Key(0, "a").String("1").bytes).End();
  for (const size_t piece : {size_t{1}, size_t{7}, SIZE_MAX}) {
    const RdbReading reading = ReadRdb(file.bytes + "*1\r\n$4\r\nPING\r\n", piece);
    EXPECT_EQ(reading.error, "");
    EXPECT_EQ(reading.taken, file.bytes.size());
  }
}

TEST(RdbReaderTest, AWrongChecksumIsRefusedAndNoneIsNot) {
  RdbBytes file;
  file.Raw("REDIS0009").Raw(Key(0, "a").String("1").bytes).Byte(255);
  std::string wrong = file.bytes + std::string(8, 'x');
  EXPECT_EQ(ReadRdb(wrong).error.substr(0, 33), "offset 15: expected the checksum ");
  EXPECT_EQ(ReadRdb(file.bytes + std::string(8, '\0')).error, "");
  // Before version 5 there was none.
  file.bytes.replace(0, 9, "REDIS0004");
  EXPECT_EQ(ReadRdb(file.bytes).error, "");
}

// Damage that the reader does not notice is found by the checksum.
TEST(RdbReaderTest, EveryFlippedBitIsFound) {
  RdbBytes file;
  file.Raw("REDIS0010").Byte(252).Int<int64_t>(1700000000123).Raw(Stream(19).bytes);
  file.Raw(Key(4, "h").Length(1).String("field").String("value").bytes).End();
  for (size_t at = 0; at < file.bytes.size() - 8; ++at)
    for (int bit = 0; bit < 8; ++bit) {
      std::string flipped = file.bytes;
      flipped[at] = static_cast<char>(flipped[at] ^ (1 << bit));
      EXPECT_NE(ReadRdb(flipped).error, "") << at << " bit " << bit;
    }
}

TEST(RdbReaderTest, AFileThatStopsEarlyIsRefused) {
  RdbBytes file;
  file.Raw("REDIS0010").Raw(Stream(21).bytes).Raw(Key(0, "a").String("1").bytes).End();
  for (size_t size = 0; size < file.bytes.size(); ++size)
    EXPECT_TRUE(ReadRdb(file.bytes.substr(0, size))
                    .error.ends_with("the file ends after " + std::to_string(size) + " bytes"))
        << size;
}

TEST(RdbReaderTest, SaysWhatIsWrongAndWhere) {
  EXPECT_EQ(ReadRdb("SOMETHING ELSE").error, "offset 0: expected REDIS or VALKEY and a version");
  EXPECT_EQ(ReadRdb("REDIS0000x").error, "RDB file of version 0 of Redis, must be at least 1");
  const auto error = [](const RdbBytes& items) { return Read(items).at(0); };
  EXPECT_TRUE(error(RdbBytes{}.Byte(100))
                  .starts_with("refused: offset 9: expected a type of values or an opcode, not "
                               "100; a newer server"));
  EXPECT_EQ(error(Key(0, "k").Byte(0xC4)),
            "refused: offset 12: expected an encoding of strings, not 4");
  EXPECT_EQ(error(Key(4, "k").Byte(0xC0)),
            "refused: offset 12: expected a length, not an encoded string");
  EXPECT_EQ(error(Key(0, "k").Byte(0x82)), "refused: offset 12: expected a length, not byte 0x82");
  EXPECT_EQ(error(Key(16, "k").String("x")),
            "refused: offset 12: byte 0 of the listpack: expected its size, 1 bytes");
  EXPECT_EQ(error(Key(16, "k").String(FromHex("0a000000 0100 816602 ff"))),
            "refused: offset 12: expected 2 elements for each field");
  EXPECT_EQ(error(Key(6, "k")),
            "refused: offset 9: a module of a release candidate, which cannot be read");
  EXPECT_EQ(error(Key(7, "k").Length(1).Length(6)),
            "refused: offset 13: expected a part of a module's value, not 6");
}

// Each of these sizes is huge. The reader must not allocate memory before the bytes are there.
TEST(RdbReaderTest, HugeSizesTakeNoMemory) {
  const auto error = [](const RdbBytes& items) { return Read(items).at(0); };
  EXPECT_EQ(error(Key(0, "k").Byte(0x81).Int<uint64_t>(0xFFFFFFFFFFFFFFFF)),
            "refused: offset 12: expected a string of at most 4294967295 bytes, not "
            "18446744073709551615");
  EXPECT_EQ(error(Key(0, "k").Byte(0xC3).Length(10).Length(1U << 31).Raw("0123456789")),
            "refused: offset 12: expected a compressed string, not 10 bytes that become "
            "2147483648");
  EXPECT_TRUE(error(Key(0, "k").Length(1U << 31)).find("the file ends after") != std::string::npos);
  for (const int type : {1, 2, 4, 14, 15, 18})
    EXPECT_TRUE(error(Key(type, "k").Length(UINT64_MAX)).starts_with("refused")) << type;
}

// The first error remains.
TEST(RdbReaderTest, AfterAnErrorNothingIsRead) {
  RdbRecord record;
  RdbReader reader(record);
  EXPECT_FALSE(reader.Feed("NOT A DUMP"));
  EXPECT_FALSE(reader.Feed("REDIS0010"));
  EXPECT_FALSE(reader.Finish());
}

}  // namespace
}  // namespace cloakroom
