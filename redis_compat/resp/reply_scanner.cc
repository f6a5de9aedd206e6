#include "redis_compat/resp/reply_scanner.h"

#include <algorithm>
#include <cstring>

namespace cloakroom {
namespace {

// The maximum number of digits in a RESP length, and of elements in a whole reply.
constexpr uint8_t kDigitsMax = 12;
constexpr uint64_t kElementsMax = uint64_t{1} << 40;

}  // namespace

ReplyScanner::Step ReplyScanner::Next(std::string_view bytes) {
  const char* const begin = bytes.data();
  const char* const end = begin + bytes.size();
  const char* at = begin;
  if (left_ == 0 && at < end) {
    left_ = 1;
    is_first_ = true;
    is_push_ = *at == '>';
    has_elements_ = false;
  }
  while (at < end) {
    switch (part_) {
      case Part::kType:
        if (!TakeType(*at++)) return {Status::kError, 0};
        continue;
      case Part::kLength:
        if (!TakeLengthByte(*at++)) return {Status::kError, 0};
        break;
      case Part::kLine: {
        const auto* const newline =
            static_cast<const char*>(std::memchr(at, '\n', static_cast<size_t>(end - at)));
        if (newline == nullptr) return {Status::kNeedMore, bytes.size()};
        at = newline + 1;
        EndElement();
        break;
      }
      case Part::kContent: {
        const uint64_t size = std::min(content_bytes_, static_cast<uint64_t>(end - at));
        at += size;
        content_bytes_ -= size;
        if (content_bytes_ == 0) EndElement();
        break;
      }
    }
    if (left_ == 0) return {Status::kEnd, static_cast<size_t>(at - begin)};
  }
  return {Status::kNeedMore, bytes.size()};
}

bool ReplyScanner::TakeType(char type) {
  type_ = type;
  switch (type) {
    // The single-line RESP types: simple string, error, integer, double, boolean, big number and
    // null.
    case '+':
    case '-':
    case ':':
    case ',':
    case '#':
    case '(':
    case '_':
      part_ = Part::kLine;
      return true;
    // The RESP types with a length: bulk string, verbatim string, bulk error, array, set, push,
    // map, and attributes, which precede an element.
    case '$':
    case '=':
    case '!':
    case '*':
    case '~':
    case '>':
    case '%':
    case '|':
      part_ = Part::kLength;
      length_ = 0;
      digits_ = 0;
      is_null_ = false;
      return true;
    default:
      return false;
  }
}

bool ReplyScanner::TakeLengthByte(char byte) {
  if (byte >= '0' && byte <= '9') {
    length_ = length_ * 10 + static_cast<uint64_t>(byte - '0');
    return ++digits_ <= kDigitsMax;
  }
  if (byte == '-') {  // the only negative length is -1
    is_null_ = true;
    return digits_ == 0;
  }
  if (byte == '\r') return digits_ > 0;
  return byte == '\n' && digits_ > 0 && TakeLength();
}

/// Chooses the next scanner state after a length line has been read.
bool ReplyScanner::TakeLength() {
  if (is_null_) {
    EndElement();
    return true;
  }
  if (type_ == '$' || type_ == '=' || type_ == '!') {
    content_bytes_ = length_ + 2;
    part_ = Part::kContent;
    return true;
  }
  const bool of_pairs = type_ == '%' || type_ == '|';
  left_ += of_pairs ? 2 * length_ : length_;
  if (left_ > kElementsMax) return false;
  if (type_ == '|') {
    part_ = Part::kType;
    return true;
  }
  if (is_first_) has_elements_ = length_ > 0;
  EndElement();
  return true;
}

void ReplyScanner::EndElement() {
  --left_;
  is_first_ = false;
  part_ = Part::kType;
}

}  // namespace cloakroom
