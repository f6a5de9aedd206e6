#include "store/op/stream_element.h"

#include <charconv>

#include "store/base/put.h"

namespace cloakroom {

StreamIdText::StreamIdText(StreamId id) {
  const auto put = [](char* out, uint64_t number) {
    return number <= INT64_MAX ? PutInteger(out, static_cast<int64_t>(number))
                               : std::to_chars(out, out + kIntegerTextMax, number).ptr;
  };
  char* const dash = put(text_.data(), id.ms);
  *dash = '-';
  size_ = static_cast<size_t>(put(dash + 1, id.sequence) - text_.data());
}

std::string StreamHead::Encode() const {
  std::string value;
  for (const uint64_t number :
       {last.ms, last.sequence, max_deleted.ms, max_deleted.sequence, added})
    AppendVarint(value, number);
  return value;
}

size_t StreamFields::Count() const {
  size_t count = 0;
  for (ByteReader rest(names); rest.left() > 0; ++count) (void)rest.Sized();
  return count;
}

[[gnu::flatten]] bool IsStreamElement(std::string_view name, std::string_view value) {
  if (name.size() != sizeof(StreamId::Name)) return false;
  ByteReader bytes(value);
  if (StreamId::Of(name) == kZeroStreamId) {
    (void)StreamHead::Read(bytes);
    return bytes.ok() && bytes.left() == 0;
  }
  ByteReader names(bytes.Sized());
  do {
    (void)names.Sized();
    (void)bytes.Sized();
  } while (names.left() > 0);
  return names.ok() && bytes.ok() && bytes.left() == 0;
}

}  // namespace cloakroom
