#include "client/cli/table/file/text_file.h"

#include <absl/strings/ascii.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "store/base/text/text_lines.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

using namespace std::string_view_literals;

constexpr size_t kPieceBytes = size_t{128} << 10;
// No character or shift sequence of any encoding is longer.
constexpr size_t kCharacterBytesMax = 16;

struct ByteOrderMark {
  std::string_view bytes;
  std::string_view encoding;
};
// The mark of UTF-32LE comes first, because it begins with that of UTF-16LE.
constexpr std::array<ByteOrderMark, 5> kByteOrderMarks = {{{"\xFF\xFE\0\0"sv, "UTF-32LE"},
                                                           {"\0\0\xFE\xFF"sv, "UTF-32BE"},
                                                           {"\xFF\xFE", "UTF-16LE"},
                                                           {"\xFE\xFF", "UTF-16BE"},
                                                           {kByteOrderMark, "UTF-8"}}};

bool IsContainer(std::string_view head) {
  constexpr std::array kMagic = {"PK\3\4"sv,           "\xD0\xCF\x11\xE0"sv, "\x1F\x8B"sv,
                                 "\x28\xB5\x2F\xFD"sv, "PGCOPY\n\xFF"sv,     "SQLite format 3\0"sv};
  return std::ranges::any_of(kMagic, [head](auto magic) { return head.starts_with(magic); });
}

/// The length of the valid UTF-8 at the start of `text`.
size_t Utf8Bytes(std::string_view text) {
  size_t at = 0;
  while (at < text.size()) {
    const size_t size = absl::ascii_isascii(text[at]) ? 1 : CharacterBytes(text.substr(at));
    if (size == 0) break;
    at += size;
  }
  return at;
}

}  // namespace

Result<FilePtr> TemporaryFile() {
  const char* const variable = std::getenv("TMPDIR");
  const char* const folder = variable == nullptr ? "/tmp" : variable;
  std::string path = fmt::format("{}/cloakroom-XXXXXX", folder);
  const int fd = mkstemp(path.data());
  if (fd < 0) return Fail(Code::kIo, "cannot create {}: {}", path, std::strerror(errno));
  unlink(path.c_str());
  return FilePtr(fdopen(fd, "w+"));
}

Result<FilePtr> OpenInput(const std::string& path) {
  FilePtr file(path == "-" ? fdopen(dup(STDIN_FILENO), "r") : std::fopen(path.c_str(), "r"));
  if (file == nullptr) return Fail(Code::kIo, "cannot open it: {}", std::strerror(errno));
  return file;
}

Result<TextFile> TextFile::Open(FilePtr file, const std::string& encoding) {
  TextFile text;
  if (struct stat info{}; fstat(fileno(file.get()), &info) == 0 && !S_ISREG(info.st_mode)) {
    text.pipe_ = std::move(file);
    TRY(text.file_, TemporaryFile());
  } else {
    text.file_ = std::move(file);
    fseeko(text.file_.get(), 0, SEEK_END);
    text.size_bytes_ = ftello(text.file_.get());
  }
  text.Rewind();
  std::string head;
  TRY_VOID(text.ReadBytes(head));
  if (IsContainer(head))
    return Fail(Code::kInvalid, "it is a workbook, a database or an archive; export it as CSV");
  TRY_VOID(text.ChooseEncoding(head, encoding));
  text.Rewind();
  return text;
}

Result<void> TextFile::ChooseEncoding(std::string_view head, const std::string& given) {
  const auto* const mark = std::ranges::find_if(
      kByteOrderMarks, [head](const auto& each) { return head.starts_with(each.bytes); });
  has_byte_order_mark_ = mark != kByteOrderMarks.end();
  encoding_ = absl::AsciiStrToUpper(given);
  if (given.empty()) encoding_ = has_byte_order_mark_ ? mark->encoding : "UTF-8";
  if (encoding_ != "UTF-8" && encoding_ != "UTF8") {
    iconv_t converter = iconv_open("UTF-8", encoding_.c_str());
    if (reinterpret_cast<intptr_t>(converter) == -1)
      return Fail(Code::kInvalid, "the encoding {} is unknown; `iconv -l` lists the known ones",
                  encoding_);
    converter_.reset(converter);
  }
  if (!has_byte_order_mark_) return {};
  // An encoding has many names. It agrees with the mark if it consumes it, or reads it as a mark.
  std::string text;
  unconverted_ = mark->bytes;
  Convert(/*is_last=*/true, text);
  if (unconverted_.empty() && (text.empty() || text == kByteOrderMark)) return {};
  return Fail(Code::kInvalid, "line 1 is not {}: it has the byte order mark of {}. Omit --encoding",
              encoding_, mark->encoding);
}

void TextFile::Rewind() {
  std::rewind(file_.get());
  read_bytes_ = 0;
  line_ = 1;
  follows_cr_ = false;
  unconverted_.clear();
  if (converter_ != nullptr) iconv(converter_.get(), nullptr, nullptr, nullptr, nullptr);
}

Result<bool> TextFile::ReadBytes(std::string& out) {
  const bool is_new = pipe_ != nullptr && read_bytes_ == size_bytes_;
  std::FILE* const source = is_new ? pipe_.get() : file_.get();
  const size_t before = out.size();
  out.resize(before + kPieceBytes);
  const size_t size = std::fread(out.data() + before, 1, kPieceBytes, source);
  out.resize(before + size);
  if (std::ferror(source) != 0) return Fail(Code::kIo, "cannot read it: {}", std::strerror(errno));
  read_bytes_ += static_cast<int64_t>(size);
  if (is_new) {
    if (fseeko(file_.get(), 0, SEEK_END) != 0 ||
        std::fwrite(out.data() + before, 1, size, file_.get()) != size ||
        std::fflush(file_.get()) != 0)
      return Fail(Code::kIo, "cannot copy it into TMPDIR: {}", std::strerror(errno));
    size_bytes_ = read_bytes_;
    if (size < kPieceBytes) pipe_.reset();
  }
  if (watcher_ && size > 0 && pipe_ == nullptr)
    watcher_(static_cast<double>(read_bytes_) / static_cast<double>(size_bytes_));
  return size > 0;
}

Result<bool> TextFile::Read(std::string& out) {
  const bool is_first = read_bytes_ == 0;
  const size_t before = out.size();
  TRY(const bool has_more, ReadBytes(unconverted_));
  Convert(!has_more, out);
  const std::string_view text = std::string_view(out).substr(before);
  if (is_first && !has_byte_order_mark_) {
    // UTF-16 can be valid UTF-8, but its first line ending has a zero byte. Values may have them
    // too.
    const size_t zero = text.find('\0');
    if (zero != text.npos && (zero == 0 || zero - 1 <= text.find_first_of("\r\n"))) {
      CountLines(text.substr(0, zero));
      return WrongEncoding("UTF-16LE or UTF-16BE, because it has a zero byte");
    }
  }
  CountLines(text);
  // A few bytes may be a character that continues in the next chunk.
  if (unconverted_.size() > (has_more ? kCharacterBytesMax : 0))
    return WrongEncoding("WINDOWS-1252");
  size_t marks = 0;
  while (is_first && text.substr(marks).starts_with(kByteOrderMark)) marks += kByteOrderMark.size();
  out.erase(before, marks);
  return has_more;
}

void TextFile::Convert(bool is_last, std::string& out) {
  if (converter_ == nullptr) {
    const size_t size = Utf8Bytes(unconverted_);
    out.append(unconverted_, 0, size);
    unconverted_.erase(0, size);
    return;
  }
  size_t left = unconverted_.size();
  const auto convert = [&](char** from) {
    std::array<char, 16 << 10> part;
    for (bool is_full = true; is_full;) {
      char* to = part.data();
      size_t available = part.size();
      is_full = iconv(converter_.get(), from, &left, &to, &available) == SIZE_MAX && errno == E2BIG;
      out.append(part.data(), to);
    }
  };
  char* from = unconverted_.data();
  convert(&from);
  unconverted_.erase(0, unconverted_.size() - left);
  if (is_last) convert(nullptr);  // some converters hold back a letter until they see its accents
}

void TextFile::CountLines(std::string_view text) {
  uint64_t ends = 0;
  bool follows_cr = follows_cr_;
  for (const char c : text) {
    ends += c == '\r' || (c == '\n' && !follows_cr) ? 1 : 0;
    follows_cr = c == '\r';
  }
  line_ += ends;
  follows_cr_ = follows_cr;
}

tl::unexpected<Error> TextFile::WrongEncoding(std::string_view example) const {
  if (has_byte_order_mark_)
    return Fail(Code::kInvalid,
                "line {} is not {}, which the byte order mark announces. Correct that line, or "
                "remove the mark and pass --encoding",
                line_, encoding_);
  return Fail(Code::kInvalid,
              "line {} is not {}. Save the file as CSV UTF-8, or pass {}--encoding, such as {}",
              line_, encoding_, converter_ == nullptr ? "" : "another ",
              encoding_ == example ? "WINDOWS-1250" : example);
}

}  // namespace cloakroom::tables
