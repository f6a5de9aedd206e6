#include "client/cli/table/file/text_file.h"

#include <absl/strings/ascii.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "store/base/coding.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

using namespace std::string_view_literals;

constexpr size_t kPieceBytes = size_t{128} << 10;
constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";

bool IsContainer(std::string_view head) {
  constexpr std::array kMagic = {"PK\3\4"sv,           "\xD0\xCF\x11\xE0"sv, "\x1F\x8B"sv,
                                 "\x28\xB5\x2F\xFD"sv, "PGCOPY\n\xFF"sv,     "SQLite format 3\0"sv};
  return std::ranges::any_of(kMagic, [head](auto magic) { return head.starts_with(magic); });
}

/// Detects UTF-16 or UTF-32 from the start of a file. Returns "" for ASCII-compatible encodings.
std::string EncodingOfHead(std::string_view head) {
  if (head.starts_with("\xFF\xFE\0\0"sv)) return "UTF-32LE";
  if (head.starts_with("\0\0\xFE\xFF"sv)) return "UTF-32BE";
  if (head.starts_with("\xFF\xFE")) return "UTF-16LE";
  if (head.starts_with("\xFE\xFF")) return "UTF-16BE";
  // Whatever its language, a table contains separators and digits, whose high byte in UTF-16 is
  // zero.
  std::array<size_t, 2> zeros{};
  for (size_t i = 0; i < head.size(); ++i) zeros[i % 2] += head[i] == 0 ? 1 : 0;
  const auto [fewer, more] = std::minmax(zeros[0], zeros[1]);
  if (more < 3 || more * 32 < head.size() || fewer * 4 > more) return "";
  return zeros[1] > zeros[0] ? "UTF-16LE" : "UTF-16BE";
}

}  // namespace

Result<FilePtr> TemporaryFile() {
  const char* const variable = std::getenv("TMPDIR");
  const char* const folder = variable == nullptr ? "/tmp" : variable;
  if (const int fd = open(folder, O_TMPFILE | O_RDWR, 0600); fd >= 0)
    return FilePtr(fdopen(fd, "w+"));
  // Fall back to mkstemp() on file systems without O_TMPFILE.
  std::string path = fmt::format("{}/cloakroom-XXXXXX", folder);
  const int fd = mkstemp(path.data());
  if (fd < 0) return Fail(Code::kIo, "cannot create {}: {}", path, std::strerror(errno));
  unlink(path.c_str());
  return FilePtr(fdopen(fd, "w+"));
}

Result<FilePtr> OpenForPasses(const std::string& path) {
  FilePtr file(path == "-" ? fdopen(dup(STDIN_FILENO), "r") : std::fopen(path.c_str(), "r"));
  struct stat info {};
  if (file == nullptr || fstat(fileno(file.get()), &info) != 0)
    return Fail(Code::kIo, "cannot open it: {}", std::strerror(errno));
  if (S_ISREG(info.st_mode)) return file;
  TRY(FilePtr copy, TemporaryFile());
  std::string piece(kPieceBytes, '\0');
  while (const size_t size = std::fread(piece.data(), 1, piece.size(), file.get()))
    if (std::fwrite(piece.data(), 1, size, copy.get()) != size) break;
  if (std::ferror(file.get()) != 0)
    return Fail(Code::kIo, "cannot read it: {}", std::strerror(errno));
  if (std::ferror(copy.get()) != 0 || std::fflush(copy.get()) != 0)
    return Fail(Code::kIo, "cannot copy it into TMPDIR: {}", std::strerror(errno));
  return copy;
}

Result<TextFile> TextFile::Open(FilePtr file, const std::string& encoding) {
  TextFile text;
  text.file_ = std::move(file);
  fseeko(text.file_.get(), 0, SEEK_END);
  text.size_bytes_ = ftello(text.file_.get());
  text.Rewind();
  std::string head;
  TRY_VOID(text.ReadBytes(head));
  if (IsContainer(head))
    return Fail(Code::kInvalid, "it is a workbook, a database or an archive; export it as CSV");
  text.encoding_ = encoding.empty() ? EncodingOfHead(std::string_view(head).substr(0, 4096))
                                    : absl::AsciiStrToUpper(encoding);
  if (text.encoding_.empty()) {
    TRY(text.encoding_, text.Scan());
    if (head.starts_with(kUtf8Mark)) text.encoding_ = "UTF-8";
  }
  if (text.encoding_ != "UTF-8") {
    iconv_t converter = iconv_open("UTF-8", text.encoding_.c_str());
    if (reinterpret_cast<intptr_t>(converter) == -1)
      return Fail(Code::kInvalid, "the encoding {} is unknown; `iconv -l` lists the known ones",
                  text.encoding_);
    text.converter_.reset(converter);
  }
  text.Rewind();
  return text;
}

Result<std::string> TextFile::Scan() {
  Rewind();
  marks_ = {false, false, false, false};
  uint64_t valid = 0;  // counts valid non-ASCII UTF-8 characters
  uint64_t invalid = 0;
  std::string piece;
  for (bool has_more = true; has_more;) {
    TRY(has_more, ReadBytes(piece));
    const std::string_view text = piece;
    marks_.backslash |= text.find('\\') != text.npos;
    marks_.quote |= text.find('"') != text.npos;
    marks_.null_word |= text.find("NULL") != text.npos;
    // Keep the last bytes for the next chunk, because they may start a multibyte character or the
    // word NULL.
    const size_t end = text.size() - (has_more ? std::min<size_t>(text.size(), 4) : 0);
    size_t at = 0;
    while (at < end) {
      if (at + 8 <= end && (LoadInt<uint64_t>(text.data() + at) & 0x8080808080808080) == 0) {
        at += 8;
      } else if (static_cast<unsigned char>(text[at]) < 0x80) {
        ++at;
      } else {
        const size_t size = CharacterBytes(text.substr(at));
        ++(size == 0 ? invalid : valid);
        at += std::max<size_t>(size, 1);
      }
    }
    piece.erase(0, at);
  }
  marks_.invalid = invalid > 0;
  // Windows-1252 text is rarely valid UTF-8 by chance, so a file with many valid and many invalid
  // sequences is damaged UTF-8.
  return invalid > valid * 20 ? "WINDOWS-1252" : "UTF-8";
}

void TextFile::Rewind() {
  std::rewind(file_.get());
  read_bytes_ = 0;
  unconverted_.clear();
  if (converter_ != nullptr) iconv(converter_.get(), nullptr, nullptr, nullptr, nullptr);
}

Result<bool> TextFile::ReadBytes(std::string& out) {
  const size_t before = out.size();
  out.resize(before + kPieceBytes);
  const size_t size = std::fread(out.data() + before, 1, kPieceBytes, file_.get());
  out.resize(before + size);
  if (std::ferror(file_.get()) != 0)
    return Fail(Code::kIo, "cannot read it: {}", std::strerror(errno));
  read_bytes_ += static_cast<int64_t>(size);
  if (watcher_ && size > 0)
    watcher_(static_cast<double>(read_bytes_) / static_cast<double>(size_bytes_));
  return size > 0;
}

Result<bool> TextFile::Read(std::string& out) {
  const bool is_first = read_bytes_ == 0;
  const size_t before = out.size();
  TRY(const bool has_more, ReadBytes(converter_ == nullptr ? out : unconverted_));
  if (converter_ != nullptr) Convert(!has_more, out);
  size_t end = before;
  while (is_first && std::string_view(out).substr(end).starts_with(kUtf8Mark))
    end += kUtf8Mark.size();
  has_byte_order_mark_ |= end > before;
  out.erase(before, end - before);
  return has_more;
}

void TextFile::Convert(bool is_last, std::string& out) {
  const size_t unit = encoding_.starts_with("UTF-32") ? 4 : encoding_.starts_with("UTF-16") ? 2 : 1;
  char* from = unconverted_.data();
  size_t left = unconverted_.size();
  std::array<char, 16 << 10> part;
  while (left > 0) {
    char* to = part.data();
    size_t available = part.size();
    const bool has_failed = iconv(converter_.get(), &from, &left, &to, &available) == SIZE_MAX;
    const int reason = has_failed ? errno : 0;
    out.append(part.data(), to);
    if (reason == EINVAL && !is_last) break;  // the character continues in the next chunk
    if (reason == 0 || reason == E2BIG) continue;
    out += '\xFF';
    from += std::min(unit, left);
    left -= std::min(unit, left);
  }
  unconverted_.erase(0, unconverted_.size() - left);
}

}  // namespace cloakroom::tables
