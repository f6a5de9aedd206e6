// Dump files for tests/e2e/migration/rdb_test.py, which compares them with what the real
// redis-server says:
//
//   rdb_tool describe FILE       a line a key: "db kind deadline key word word ...", all but the
//                                numbers in hex; "db other type key" of what was passed over
//   rdb_tool rewrite FILE FILE2  takes a file into a keyspace and writes that out again

#include <cstdio>
#include <fstream>
#include <iostream>
#include <sstream>
#include <string>
#include <utility>

#include "store/base/format.h"
#include "store/collections/value_types.h"
#include "store/rdb/rdb_import.h"
#include "store/rdb/rdb_reader.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/rdb_file.h"

namespace cloakroom {
namespace {

// Small, so that most units are cut somewhere.
constexpr size_t kPieceBytes = 1000;

std::string Hex(std::string_view bytes) { return "x" + HexText(bytes); }

class Describer final : public RdbSink {
 public:
  Result<void> Begin(const RdbKey& key) override {
    line_.str("");
    line_ << key.db << ' ' << TypeName(key.type) << ' ' << key.deadline << ' ' << Hex(key.key);
    return {};
  }
  Result<void> String(std::string_view value) override {
    line_ << ' ' << Hex(value);
    return {};
  }
  Result<void> Part(OpKind /*kind*/, const OpElements& elements) override {
    for (ElementReader words(elements.bytes()); words.more();) line_ << ' ' << Hex(words.Next());
    return {};
  }
  Result<void> FieldWithDeadline(std::string_view, std::string_view, TimeMs) override {
    return Fail(Code::kUnavailable, "a field with a deadline");
  }
  Result<void> End() override {
    std::cout << line_.str() << '\n';
    return {};
  }
  Result<void> Other(const RdbKey& key, std::string_view type) override {
    std::cout << key.db << " other " << type << ' ' << Hex(key.key) << '\n';
    return {};
  }

 private:
  std::ostringstream line_;
};

Result<void> ReadFile(const char* path, RdbSink& sink) {
  std::ifstream file(path, std::ios::binary);
  RdbReader reader(sink);
  std::string piece(kPieceBytes, '\0');
  while (file.read(piece.data(), static_cast<std::streamsize>(piece.size())) || file.gcount() > 0) {
    TRY(const size_t taken,
        reader.Feed(std::string_view(piece).substr(0, static_cast<size_t>(file.gcount()))));
    static_cast<void>(taken);
  }
  return reader.Finish();
}

Result<void> Rewrite(const char* from, const char* to) {
  KeyspaceLog log;
  log.now = 1;  // nothing has expired
  RdbImport import(log.keys, {.now = log.now}, [&](WriteBatch& batch) -> Result<void> {
    log.batch = std::move(batch);
    batch = WriteBatch{};
    log.Apply();
    return {};
  });
  TRY_VOID(ReadFile(from, import));
  TRY_VOID(import.Finish());
  std::ofstream file(to, std::ios::binary);
  file << ExportRdb(log.keys, log.now).bytes << std::flush;
  return file ? Result<void>() : Fail(Code::kUnavailable, "cannot write");
}

int Run(int count, char** words) {
  Result<void> done = Fail(Code::kInvalid, "rdb_tool describe FILE | rewrite FILE FILE2");
  Describer describer;
  if (count == 3 && std::string_view(words[1]) == "describe") done = ReadFile(words[2], describer);
  if (count == 4 && std::string_view(words[1]) == "rewrite") done = Rewrite(words[2], words[3]);
  if (!done) std::cerr << done.error().message << '\n';
  return done ? 0 : 1;
}

}  // namespace
}  // namespace cloakroom

int main(int count, char** words) { return cloakroom::Run(count, words); }
