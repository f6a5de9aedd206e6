#include "redis_compat/migrate/aof_loader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/support/keyspace_dump.h"
#include "tests/support/rdb_bytes.h"
#include "tests/support/sim_disk.h"
#include "tests/unit/redis_compat/migrate/command_bytes.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

/// A dump file of `items`.
std::string Dump(const RdbBytes& items, std::string_view magic = "REDIS0011") {
  RdbBytes file;
  file.Raw(magic).Raw(items.bytes).End();
  return file.bytes;
}

class AofLoaderTest : public testing::Test {
 protected:
  AofLoaderTest() : disk(clock, 1) { CHECK(disk.MakeDirectoryNow("/aof")); }

  void Put(const std::string& name, std::string_view bytes) {
    const DiskFilePtr file = *disk.OpenNow("/aof/" + name, Disk::Mode::kCreate);
    CHECK(file->WriteNow(0, bytes));
  }
  /// Writes a manifest and its parts a, b, and so on. The first part is the base.
  void PutParts(const std::vector<std::string>& parts) {
    std::string manifest;
    for (size_t i = 0; i < parts.size(); ++i) {
      const std::string name(1, static_cast<char>('a' + i));
      manifest +=
          "file " + name + " seq " + std::to_string(i + 1) + " type " + (i == 0 ? "b\n" : "i\n");
      Put(name, parts[i]);
    }
    Put("x.manifest", manifest);
  }

  /// Loads `path` into an empty shard, in slices of `bytes`. Returns the error, or nothing.
  std::string Load(const std::string& path, uint64_t bytes = 1 << 20) {
    h = std::make_unique<Harness>(
        std::initializer_list<Harness::RegisterFunction>{RegisterAllModules});
    h->shard.set_loading(true);
    options.path = path;
    AofLoader loader(disk, h->shard, h->dispatcher, options);
    Result<void> opened = loader.Open();
    if (!opened) return opened.error().message;
    for (bool more = true; more;) {
      const Result<bool> step = loader.Step(bytes);
      if (!step) return step.error().message;
      EXPECT_TRUE(h->shard.loading()) << "clients must not see an incomplete state";
      more = *step;
    }
    progress = loader.progress();
    EXPECT_EQ(progress.read_bytes, progress.size_bytes);
    h->shard.set_loading(false);
    return {};
  }
  std::string LoadParts(const std::vector<std::string>& parts) {
    PutParts(parts);
    return Load("/aof");
  }
  std::string LoadOne(std::string_view bytes) {
    Put("one.aof", bytes);
    return Load("/aof/one.aof");
  }
  [[nodiscard]] std::string Value(std::string_view key, uint32_t db = 0) const {
    const Keyspace& keys = h->shard.keys();
    const Entry* const entry = keys.FindStored(db, keys.Ref(key));
    return entry == nullptr ? "none" : DumpEntry(*entry);
  }

  ManualClock clock;
  SimDisk disk;
  std::unique_ptr<Harness> h;
  AofLoader::Options options;
  StateImport::Progress progress;
};

TEST_F(AofLoaderTest, ReadsBaseAndIncrements) {
  const RdbBytes base = RdbBytes{}.Byte(254).Length(2).Byte(0).String("old").String("1");
  for (const std::string_view magic : {"REDIS0011", "VALKEY080"}) {
    const std::string first = Words({"SELECT", "2"}) + Words({"INCR", "old"}) +
                              Words({"SWAPDB", "2", "3"}) + Words({"HSET", "h", "f", "v"});
    // Each file begins in database 0.
    const std::string second = Words({"SADD", "s", "m"}) + "#TS:1700000000\r\n" + Words({"MULTI"}) +
                               Words({"SET", "a", "1"}) + Words({"RENAME", "a", "b"}) +
                               Words({"EXEC"}) + "#TS:1700000001\r\n";
    PutParts({Dump(base, magic), first, "", second});
    for (const uint64_t bytes : {1, 7, 1 << 20}) {
      ASSERT_EQ(Load("/aof", bytes), "");
      EXPECT_EQ(Value("old", 3), "string 2");
      EXPECT_EQ(Value("h", 2), "hash f=v");
      EXPECT_EQ(Value("s"), "set m");
      EXPECT_EQ(Value("b"), "string 1");
      EXPECT_EQ(progress.keys, 4U);
    }
  }
}

TEST_F(AofLoaderTest, ReadsTheOneFileOfAnOlderRedis) {
  const std::string commands = Words({"SELECT", "0"}) + Words({"HMSET", "h", "f", "v"});
  ASSERT_EQ(LoadOne(commands), "");
  EXPECT_EQ(Value("h"), "hash f=v");
  const RdbBytes dump = RdbBytes{}.Byte(254).Length(5).Byte(0).String("old").String("1");
  ASSERT_EQ(LoadOne(Dump(dump) + commands), "");
  EXPECT_EQ(Value("old", 5), "string 1");
  EXPECT_EQ(Value("h"), "hash f=v");
  ASSERT_EQ(LoadOne(""), "");
  EXPECT_EQ(progress.keys, 0U);
}

// A later command may extend a deadline that has passed by now. So keys must not expire before the
// end of the file.
TEST_F(AofLoaderTest, AnExtendedDeadlineKeepsItsKey) {
  const std::string past = std::to_string(clock.WallMs() - 5000);
  const std::string ahead = std::to_string(clock.WallMs() + 5000);
  RdbBytes base = RdbBytes{}.Byte(254).Length(0);
  for (const char* key : {"kept", "dead"})
    base.Byte(252).Int(clock.WallMs() - 9000).Byte(0).String(key).String("1");
  ASSERT_EQ(LoadParts({Dump(base), Words({"PERSIST", "kept"}) +
                                       Words({"SET", "late", "v", "PXAT", past}) +
                                       Words({"PEXPIREAT", "late", ahead}) +
                                       Words({"SET", "gone", "v", "PXAT", past})}),
            "");
  EXPECT_EQ(Value("kept"), "string 1");
  EXPECT_EQ(Value("late"), "string v @" + ahead);
  EXPECT_EQ(Value("dead"), "none");
  EXPECT_EQ(Value("gone"), "none");
  EXPECT_EQ(progress.keys, 2U);
  EXPECT_EQ(progress.expired_keys, 2U);
  EXPECT_EQ(h->shard.newest().time_ms, clock.WallMs());
  const Keyspace& keys = h->shard.keys();
  const Entry& kept = *keys.FindStored(0, keys.Ref("kept"));
  EXPECT_EQ(AccessClock::IdleSeconds(kept, clock.WallMs()), 0U);
  h->clock.Advance(5000);
  EXPECT_EQ(h->Run("GET", "late"), "$-1\r\n") << "time goes on";
  EXPECT_EQ(h->dispatcher.meter().counters().commands, 1U)
      << "only the command of the client counts";
}

/// Commands, each with a key of its own, and where each ends; a transaction counts as one.
struct Sample {
  std::string bytes;
  std::vector<size_t> ends = {0};

  void Add(std::string_view command) {
    bytes += command;
    ends.push_back(bytes.size());
  }
};
Sample MakeSample() {
  Sample sample;
  sample.Add(Words({"SET", "k1", std::string(12, 'v')}));
  sample.Add(Words({"MULTI"}) + Words({"SADD", "k2", "m"}) + Words({"HSET", "k3", "f", "v"}) +
             Words({"EXEC"}));
  sample.Add("#TS:1700000000\r\n");
  sample.Add(Words({"SET", "k4", "v"}));
  sample.Add(Words({"SET", "k5", "v"}));
  return sample;
}

// A Redis that was killed leaves any prefix of what it was writing.
TEST_F(AofLoaderTest, ATornEndIsLeftOut) {
  const Sample sample = MakeSample();
  for (size_t size = 0; size <= sample.bytes.size(); ++size) {
    const std::string torn = sample.bytes.substr(0, size);
    const auto whole = static_cast<size_t>(
        std::upper_bound(sample.ends.begin(), sample.ends.end(), size) - sample.ends.begin());
    constexpr size_t kKeys[] = {0, 1, 3, 3, 4, 5};  // number of keys before it
    ASSERT_EQ(LoadOne(torn), "") << size;
    EXPECT_EQ(progress.keys, kKeys[whole - 1]) << size;
    const std::string error = LoadParts({torn, Words({"SET", "k", "v"})});
    const size_t end = sample.ends[whole - 1];
    if (size == end)
      EXPECT_EQ(error, "") << size;
    else
      EXPECT_THAT(error, StartsWith("/aof/a: offset " + std::to_string(end))) << size;
  }
}

TEST_F(AofLoaderTest, ATornEndMayBeRefused) {
  options.refuse_torn_end = true;
  const std::string whole = Words({"SET", "k", "v"});
  EXPECT_EQ(LoadOne(whole), "");
  EXPECT_THAT(LoadOne(whole + "*1"),
              HasSubstr("offset 27: the command that starts here is incomplete"));
}

// After any flipped bit, either the data behind it is loaded, or the error names file and offset.
TEST_F(AofLoaderTest, DamageHidesNothingBehindIt) {
  const Sample sample = MakeSample();
  size_t refused = 0;
  for (size_t bit = 0; bit < 8 * sample.ends[4]; ++bit) {
    std::string bytes = sample.bytes;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
    const std::string error = LoadOne(bytes);
    if (error.empty()) {
      EXPECT_EQ(Value("k5"), "string v") << bit / 8 << ", bit " << bit % 8;
      continue;
    }
    ++refused;
    EXPECT_THAT(error, StartsWith("/aof/one.aof: offset ")) << bit / 8;
  }
  EXPECT_GT(refused, 3 * sample.ends[4]) << "most of it is no value";
}

// A damaged size may be larger than the file. The loader must not allocate that much.
TEST_F(AofLoaderTest, ASizeBeyondTheFileIsNotWaitedFor) {
  const std::string head = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3000000000\r\n";
  EXPECT_EQ(LoadOne(Words({"SET", "a", "1"}) + head + std::string(3 << 20, 'v')), "");
  EXPECT_EQ(Value("a"), "string 1");
  EXPECT_THAT(LoadOne(head + "v\r\n" + Words({"SET", "a", "1"})),
              HasSubstr("offset 0: the command that begins here is damaged: others follow"));
}

TEST_F(AofLoaderTest, ADamagedLengthIsFoundWhateverFollows) {
  const std::string head = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3000000000\r\n";
  const std::string next = Words({"SET", "a", "1"});
  for (const std::string& rest :
       {next + "#TS:1\r\n", next + std::string(4096, '\0'), next.substr(0, 15),
        next + "junk\r\n" + next, std::string(17 << 20, 'v') + "\r\n" + next})
    EXPECT_THAT(LoadOne(head + "v\r\n" + rest), HasSubstr("offset 0: the command that begins"));
}

TEST_F(AofLoaderTest, ATornValueMayQuoteACommand) {
  const std::string set = Words({"SET", "k", "log:\r\n" + Words({"DEL", "a"}) + "and more text"});
  EXPECT_EQ(LoadOne(Words({"SET", "a", "1"}) + set.substr(0, set.size() - 5)), "");
  EXPECT_EQ(Value("a"), "string 1");
}

TEST_F(AofLoaderTest, ConvertedLineEndsAreRefused) {
  for (const std::string start : {"", "#TS:1700000000\r\n"}) {
    for (const std::string_view line_end : {"\n", "\r", "\r\r\n", " "}) {
      if (!start.empty() && line_end == " ") continue;  // that is one long annotation
      std::string bytes = start + Words({"SET", "k", "v"}) + Words({"SET", "l", "v"});
      for (size_t at = 0; (at = bytes.find("\r\n", at)) != bytes.npos; at += line_end.size())
        bytes.replace(at, 2, line_end);
      EXPECT_THAT(LoadOne(bytes), HasSubstr(": expected CRLF after ")) << bytes;
    }
  }
}

// No bytes can complete these, so no Redis was killed while it wrote them.
TEST_F(AofLoaderTest, OnlyAValidBeginningIsTorn) {
  const std::string whole = Words({"SET", "k", "v"});
  const std::string zeros(100, '\0');
  const std::string del = "*2\r\n$3\r\nDEL\r\n";
  const std::vector<std::string> tails{"junk",
                                       "\r\n",
                                       "\xEF\xBB\xBF" + whole,
                                       zeros,
                                       "*" + zeros,
                                       "*2" + zeros,
                                       "*2x",
                                       "*0",
                                       "*-1",
                                       "*02",
                                       "*\r\n",
                                       "*2\rx",
                                       "*99999999999",
                                       "#TS:1" + zeros,
                                       del + zeros,
                                       del + "k",
                                       del + whole,
                                       del + "#TS:1\r\n",
                                       del + "$-1",
                                       del + "$01",
                                       del + "$\r",
                                       del + "$1x",
                                       del + "$1\r\nkk",
                                       del + "$1\r\nk\rx",
                                       del + "$1\r\nk\n",
                                       del + "$4294967296",
                                       del + "$5\r\nk" + zeros};
  for (const std::string& tail : tails) {
    for (const std::string& before : {whole, whole + Words({"MULTI"}) + whole}) {
      Put("one.aof", before + tail);
      for (const uint64_t bytes : {1, 1 << 20})
        EXPECT_THAT(Load("/aof/one.aof", bytes),
                    StartsWith("/aof/one.aof: offset " + std::to_string(before.size()) + ": "))
            << tail;
    }
  }
}

// Redis skips the two bytes after a value unseen, and would load a value of the wrong length.
TEST_F(AofLoaderTest, EachLineEndIsChecked) {
  const std::string whole = MakeSample().bytes;
  for (size_t at = 0; at < whole.size(); ++at) {
    if (whole[at] != '\r' && whole[at] != '\n') continue;
    std::string bytes = whole;
    bytes[at] = '\0';
    EXPECT_THAT(LoadOne(bytes), HasSubstr("expected CRLF")) << at;
  }
}

TEST_F(AofLoaderTest, ADamagedDumpIsTold) {
  const RdbBytes items = RdbBytes{}.Byte(254).Length(0).Byte(0).String("k").String("v");
  std::string dump = Dump(items);
  EXPECT_THAT(LoadParts({dump.substr(0, dump.size() - 9), ""}),
              StartsWith("/aof/a: offset 0: the dump that starts here does not end"));
  dump[dump.size() - 1] ^= 1;
  EXPECT_THAT(LoadParts({dump, ""}), StartsWith("/aof/a: offset "));
}

// Data of other types is refused, or left out if the options say so. Nothing is lost silently.
TEST_F(AofLoaderTest, UnsupportedTypesAreRefusedOrLeftOut) {
  const RdbBytes other = RdbBytes{}.Byte(7).String("list").Length(1).Length(0);
  const std::string command = Words({"SET", "k", "v"}) + Words({"ARSET", "q", "x"});
  EXPECT_THAT(LoadParts({Dump(other), command}),
              HasSubstr("1 of type module: l... (db 0, module)"));
  EXPECT_THAT(
      LoadParts({Dump({}), command}),
      StartsWith(
          "/aof/b: offset 27: command ARSET of key ... (db 0) is for an unsupported data type"));
  PutParts({Dump(other), command});
  options.skip_other_types = true;
  EXPECT_EQ(Load("/aof"), "");
  EXPECT_EQ(Value("k"), "string v");
  EXPECT_EQ(progress.keys, 1U);
}

TEST_F(AofLoaderTest, InlineRequestsAreNoCommands) {
  EXPECT_THAT(LoadOne("SET k v\r\n"), HasSubstr("offset 0: expected *"));
  EXPECT_THAT(LoadOne("*0\r\nSET k v\r\n"), HasSubstr("offset 0: expected *"));
  EXPECT_THAT(LoadOne("#" + std::string(70'000, 'x') + "\r\n"),
              HasSubstr("offset 0: an annotation is longer"));
}

}  // namespace
}  // namespace cloakroom
