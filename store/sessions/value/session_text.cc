#include "store/sessions/value/session_text.h"

#include <bit>
#include <cstring>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/number.h"
#include "store/base/put.h"

namespace cloakroom {
namespace {

// The first type code of each text encoding. Each encoding uses a contiguous range of codes.
constexpr uint8_t kWordCode = 64;
constexpr uint8_t kHexCode = 128;
constexpr uint8_t kLineCode = 160;
constexpr uint8_t kIntegerCode = 200;
constexpr uint8_t kNegativeCode = 209;
constexpr uint8_t kUuidCode = 218;
constexpr uint8_t kLongWordCode = 219;
constexpr uint8_t kLongLineCode = 220;
constexpr uint8_t kLongHexCode = 221;
constexpr uint8_t kLongCode = 255;

// Strings shorter than this gain nothing from a compact encoding.
constexpr uint32_t kEncodedCharsMin = 4;
constexpr size_t kEncodedCharsMax = std::tuple_size_v<SessionText>;
constexpr size_t kUuidBytes = 16;
constexpr size_t kUuidChars = 36;

constexpr uint8_t kNotInAlphabet = 255;

/// Lookup tables between the characters of an alphabet and their numeric codes.
template <size_t kSize>
struct Alphabet {
  char chars[kSize];
  std::array<uint8_t, 256> bits;

  constexpr explicit Alphabet(const char (&text)[kSize + 1]) : chars(), bits() {
    bits.fill(kNotInAlphabet);
    for (size_t i = 0; i < kSize; ++i) {
      chars[i] = text[i];
      bits[static_cast<uint8_t>(text[i])] = static_cast<uint8_t>(i);
    }
  }
  [[nodiscard]] uint8_t BitsOf(char c) const { return bits[static_cast<uint8_t>(c)]; }
  [[nodiscard]] bool Has(std::string_view text) const {
    for (const char c : text)
      if (BitsOf(c) == kNotInAlphabet) return false;
    return true;
  }
};
constexpr Alphabet<64> kWord("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
constexpr Alphabet<64> kLine("abcdefghijklmnopqrstuvwxyz0123456789 .,:;@/-_+=%&?!*'\"()[]{}<>|#");
constexpr Alphabet<16> kHex("0123456789abcdef");

/// A lookup table that decodes two characters at once.
template <size_t kSize>
using CharPairs = std::array<std::array<char, 2>, kSize * kSize>;

template <size_t kSize>
constexpr CharPairs<kSize> PairsOf(const Alphabet<kSize>& alphabet, std::endian order) {
  CharPairs<kSize> pairs{};
  for (size_t i = 0; i < pairs.size(); ++i) {
    const char high = alphabet.chars[i / kSize];
    const char low = alphabet.chars[i % kSize];
    pairs[i] = order == std::endian::big ? std::array{high, low} : std::array{low, high};
  }
  return pairs;
}
constexpr CharPairs<16> kDigitPairs = PairsOf(kHex, std::endian::big);
constexpr CharPairs<64> kWordPairs = PairsOf(kWord, std::endian::little);
constexpr CharPairs<64> kLinePairs = PairsOf(kLine, std::endian::little);

char* PutDigits(char* out, const char* bytes, size_t count) {
  for (size_t i = 0; i < count; ++i, out += 2)
    std::memcpy(out, kDigitPairs[static_cast<uint8_t>(bytes[i])].data(), 2);
  return out;
}

char ByteOf(const char* digits) {
  return static_cast<char>(kHex.BitsOf(digits[0]) << 4 | kHex.BitsOf(digits[1]));
}

bool IsDash(size_t at) { return at == 8 || at == 13 || at == 18 || at == 23; }

// An encoder returns nullptr if its encoding cannot represent the text.

char* PutUuid(char* out, std::string_view text) {
  for (size_t i = 0; i < kUuidChars; ++i)
    if (IsDash(i) ? text[i] != '-' : kHex.BitsOf(text[i]) == kNotInAlphabet) return nullptr;
  *out++ = static_cast<char>(kUuidCode);
  for (size_t i = 0; i < kUuidChars; i += 2) {
    if (IsDash(i)) ++i;
    *out++ = ByteOf(text.data() + i);
  }
  return out;
}

char* PutIntegerBytes(char* out, std::string_view text) {
  int64_t value = 0;
  if (!ParseInteger(text, value)) return nullptr;
  const auto bits = static_cast<uint64_t>(value < 0 ? ~value : value);
  const size_t bytes = (static_cast<size_t>(std::bit_width(bits)) + 7) / 8;
  *out++ = static_cast<char>((value < 0 ? kNegativeCode : kIntegerCode) + bytes);
  StoreInt(out, bits);
  return out + bytes;
}

/// Writes a type code and a length. Short lengths, starting at `least`, map to the codes in [code,
/// end). Longer ones are written after `long_code`.
char* PutCode(char* out, uint8_t code, uint8_t end, uint8_t long_code, size_t least, size_t count) {
  if (count - least < size_t{end} - code) {
    *out++ = static_cast<char>(code + (count - least));
    return out;
  }
  *out++ = static_cast<char>(long_code);
  return PutVarint(out, count);
}

char* PutHex(char* out, std::string_view text) {
  out = PutCode(out, kHexCode, kLineCode, kLongHexCode, 1, text.size() / 2);
  for (size_t i = 0; i < text.size(); i += 2) *out++ = ByteOf(text.data() + i);
  return out;
}

constexpr size_t SixBitBytes(size_t chars) { return (chars * 6 + 7) / 8; }

/// Packs four characters into three bytes, the first into the lowest bits.
///   precondition  `text` has only characters of `alphabet`
char* PutSixBits(char* out, std::string_view text, const Alphabet<64>& alphabet) {
  const char* at = text.data();
  size_t left = text.size();
  for (; left >= 4; left -= 4, at += 4, out += 3) {
    const uint32_t bits = uint32_t{alphabet.BitsOf(at[0])} | uint32_t{alphabet.BitsOf(at[1])} << 6 |
                          uint32_t{alphabet.BitsOf(at[2])} << 12 |
                          uint32_t{alphabet.BitsOf(at[3])} << 18;
    StoreInt(out, bits);
  }
  uint32_t bits = 0;
  for (size_t k = 0; k < left; ++k) bits |= uint32_t{alphabet.BitsOf(at[k])} << 6 * k;
  StoreInt(out, bits);
  return out + SixBitBytes(left);
}

std::string_view SixBitText(const char* at, size_t chars, const CharPairs<64>& pairs,
                            SessionText& buffer) {
  char* out = buffer.data();
  const auto put_four = [&](uint32_t bits) {
    std::memcpy(out, pairs[bits & 4095].data(), 2);
    std::memcpy(out + 2, pairs[bits >> 12].data(), 2);
    out += 4;
  };
  size_t left = chars;
  // Each four-byte load overlaps earlier bytes, which is safe because the type code precedes them.
  for (; left >= 4; left -= 4, at += 3) put_four(LoadInt<uint32_t>(at - 1) >> 8);
  if (left > 0) {
    const size_t bytes = SixBitBytes(left);
    put_four(LoadInt<uint32_t>(at + bytes - 4) >> (32 - 8 * bytes));
  }
  return {buffer.data(), chars};
}

/// Whether the type code `code` is followed by a varint.
constexpr bool HasSize(uint8_t code) { return code > kUuidCode && code != kDeletedCode; }

/// The element count and payload size that a type code implies.
struct Extent {
  uint8_t count = 0;
  uint8_t bytes = 0;
};
constexpr Extent ExtentOf(uint8_t code) {
  const auto six_bits = [](size_t chars) {
    return Extent{static_cast<uint8_t>(chars), static_cast<uint8_t>(SixBitBytes(chars))};
  };
  const auto plain = [](size_t bytes) {
    return Extent{static_cast<uint8_t>(bytes), static_cast<uint8_t>(bytes)};
  };
  if (code < kWordCode) return plain(code);
  if (code < kHexCode) return six_bits(code - kWordCode + kEncodedCharsMin);
  if (code < kLineCode) return plain(code - kHexCode + size_t{1});
  if (code < kIntegerCode) return six_bits(code - kLineCode + kEncodedCharsMin);
  if (code < kNegativeCode) return plain(code - kIntegerCode);
  if (code < kUuidCode) return plain(code - kNegativeCode);
  return code == kUuidCode ? plain(kUuidBytes) : Extent{};
}
constexpr std::array<Extent, 256> kExtents = [] {
  std::array<Extent, 256> extents{};
  for (size_t code = 0; code < extents.size(); ++code)
    extents[code] = ExtentOf(static_cast<uint8_t>(code));
  return extents;
}();

int64_t IntegerOf(const char* at, size_t bytes, bool negative) {
  uint64_t bits = 0;
  while (bytes > 0) bits = bits << 8 | static_cast<uint8_t>(at[--bytes]);
  return static_cast<int64_t>(negative ? ~bits : bits);
}

std::string_view IntegerText(int64_t value, SessionText& buffer) {
  const char* const end = PutInteger(buffer.data(), value);
  return {buffer.data(), static_cast<size_t>(end - buffer.data())};
}

std::string_view UuidText(const char* bytes, SessionText& buffer) {
  char* out = buffer.data();
  for (size_t i = 0; i < kUuidBytes; ++i) {
    if (IsDash(static_cast<size_t>(out - buffer.data()))) *out++ = '-';
    out = PutDigits(out, bytes + i, 1);
  }
  return {buffer.data(), kUuidChars};
}

char* Encode(char* out, std::string_view text) {
  const size_t size = text.size();
  const bool digit = kHex.BitsOf(text[0]) != kNotInAlphabet;
  // Try the encodings from most to least compact: integer, hex, then six bits per character.
  if ((digit || text[0] == '-') && size <= kIntegerTextMax)
    if (char* const end = PutIntegerBytes(out, text)) return end;
  if (digit && size % 2 == 0 && kHex.Has(text)) return PutHex(out, text);
  if (digit && size == kUuidChars)
    if (char* const end = PutUuid(out, text)) return end;
  if (size < kEncodedCharsMin) return nullptr;
  if (kWord.Has(text)) {
    out = PutCode(out, kWordCode, kHexCode, kLongWordCode, kEncodedCharsMin, size);
    return PutSixBits(out, text, kWord);
  }
  if (kLine.Has(text)) {
    out = PutCode(out, kLineCode, kIntegerCode, kLongLineCode, kEncodedCharsMin, size);
    return PutSixBits(out, text, kLine);
  }
  return nullptr;
}

}  // namespace

char* PutText(char* out, std::string_view text) {
  if (text.size() > 1 && text.size() <= kEncodedCharsMax)
    if (char* const end = Encode(out, text)) return end;
  return PutBytes(PutCode(out, 0, kWordCode, kLongCode, 0, text.size()), text);
}

size_t StoredSize(std::string_view text) {
  if (text.size() > kEncodedCharsMax) return 1 + VarintBytes(text.size()) + text.size();
  std::array<char, TextBytesMax(kEncodedCharsMax)> stored;
  return static_cast<size_t>(PutText(stored.data(), text) - stored.data());
}

StoredText::StoredText(const char* at) : code_(static_cast<uint8_t>(*at)) {
  const char* const start = at++;
  if (!HasSize(code_)) [[likely]] {
    count_ = kExtents[code_].count;
    data_size_ = kExtents[code_].bytes;
  } else {
    uint64_t count = 0;
    at = GetVarint(at, at + kVarintBytesMax, &count);
    DCHECK(at != nullptr);
    count_ = static_cast<uint32_t>(count);
    const bool six_bits = code_ == kLongWordCode || code_ == kLongLineCode;
    data_size_ = six_bits ? static_cast<uint32_t>(SixBitBytes(count_)) : count_;
  }
  bytes_ = {start, static_cast<size_t>(at - start) + data_size_};
}

size_t StoredText::CheckedSize(const char* at, const char* end) {
  if (at == end) return 0;
  const auto code = static_cast<uint8_t>(*at);
  const auto left = static_cast<size_t>(end - at);
  if (!HasSize(code)) {
    const size_t size = StoredText(at).bytes().size();
    return size <= left ? size : 0;
  }
  if (code > kLongHexCode && code != kLongCode) return 0;
  uint64_t count = 0;
  if (GetVarint(at + 1, end, &count) == nullptr) return 0;
  const uint64_t count_max = code == kLongCode      ? left
                             : code == kLongHexCode ? kEncodedCharsMax / 2
                                                    : kEncodedCharsMax;
  const bool six_bits = code == kLongWordCode || code == kLongLineCode;
  if (count > count_max || (six_bits && count < kEncodedCharsMin)) return 0;
  const size_t size = StoredText(at).bytes().size();
  return size <= left ? size : 0;
}

size_t StoredText::TextSize() const {
  if ((code_ >= kHexCode && code_ < kLineCode) || code_ == kLongHexCode) return count_ * size_t{2};
  if (code_ == kUuidCode) return kUuidChars;
  if (code_ < kIntegerCode || code_ >= kUuidCode) return count_;
  SessionText buffer;
  return Text(buffer).size();
}

std::string_view StoredText::Text(SessionText& buffer) const {
  if (code_ < kWordCode) return {data(), count_};
  if (code_ < kHexCode) return SixBitText(data(), count_, kWordPairs, buffer);
  if (code_ < kLineCode || code_ == kLongHexCode) {
    PutDigits(buffer.data(), data(), count_);
    return {buffer.data(), count_ * size_t{2}};
  }
  if (code_ < kIntegerCode) return SixBitText(data(), count_, kLinePairs, buffer);
  if (code_ < kUuidCode)
    return IntegerText(IntegerOf(data(), count_, code_ >= kNegativeCode), buffer);
  if (code_ == kUuidCode) return UuidText(data(), buffer);
  if (code_ == kLongWordCode) return SixBitText(data(), count_, kWordPairs, buffer);
  if (code_ == kLongLineCode) return SixBitText(data(), count_, kLinePairs, buffer);
  if (code_ == kDeletedCode) return {};
  return {data(), count_};
}

}  // namespace cloakroom
