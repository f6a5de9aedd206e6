#include "redis_compat/migrate/aof_manifest.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "redis_compat/command/args.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

struct Line {
  std::string file;
  int64_t number = 0;
  char type = 0;
};

/// Parses pairs of a name and a value. Unknown names, which later versions may add, are ignored.
Result<Line> ParseLine(std::string_view text) {
  RequestArgs argv;
  if (text.find('\0') != text.npos || !SplitInline(text, argv))
    return Fail(Code::kInvalid, "its quotes do not balance, or it has a NUL");
  const Args args(argv.views);
  if (args.size() % 2 != 0) return Fail(Code::kInvalid, "expected pairs of a name and a value");
  Line line;
  for (size_t i = 0; i < args.size(); i += 2) {
    const std::string_view value = args[i + 1];
    if (args.Is(i, "FILE")) line.file = value;
    if (args.Is(i, "SEQ") && (!ParseInteger(value, line.number) || line.number <= 0))
      return Fail(Code::kInvalid, "seq '{}' is not a number above 0", value);
    if (!args.Is(i, "TYPE")) continue;
    if (value != "b" && value != "h" && value != "i")
      return Fail(Code::kInvalid, "type '{}', must be b, h or i", value);
    line.type = value[0];
  }
  if (line.file.empty() || line.number == 0 || line.type == 0)
    return Fail(Code::kInvalid, "expected file, seq and type");
  if (line.file.find_first_of(std::string_view("/\0", 2)) != line.file.npos || line.file == "." ||
      line.file == "..")
    return Fail(Code::kInvalid, "'{}' is not a file name in the manifest's directory", line.file);
  return line;
}

}  // namespace

Result<std::vector<std::string>> ParseAofManifest(std::string_view text) {
  std::string base;
  std::vector<std::pair<int64_t, std::string>> increments;
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = text.find('\n');
    if (end == text.npos) return Fail(Code::kInvalid, "line {}: the line is incomplete", number);
    const std::string_view one = text.substr(0, end);
    text.remove_prefix(end + 1);
    if (one.starts_with('#')) continue;
    Result<Line> line = ParseLine(one);
    if (!line) return Fail(Code::kInvalid, "line {}: {}", number, line.error().message);
    if (line->type == 'i') increments.emplace_back(line->number, std::move(line->file));
    if (line->type != 'b') continue;
    if (!base.empty()) return Fail(Code::kInvalid, "line {}: a second file of type b", number);
    base = std::move(line->file);
  }
  std::sort(increments.begin(), increments.end());
  const auto same =
      std::adjacent_find(increments.begin(), increments.end(),
                         [](const auto& one, const auto& next) { return one.first == next.first; });
  if (same != increments.end())
    return Fail(Code::kInvalid, "two files of type i have seq {}", same->first);
  std::vector<std::string> files;
  if (!base.empty()) files.push_back(std::move(base));
  for (auto& [number, file] : increments) files.push_back(std::move(file));
  if (files.empty()) return Fail(Code::kInvalid, "it names no file of type b or i");
  return files;
}

}  // namespace cloakroom
