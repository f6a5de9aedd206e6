#pragma once

#include <cstddef>
#include <string_view>

#include "store/base/byte_buffer.h"
#include "store/op/stream_element.h"

namespace cloakroom {

/// Elements of a collection, encoded as in the payload of the op that puts them: see op.h.
/// ElementReader decodes them.
class OpElements {
 public:
  void Add(std::string_view name) {
    bytes_.AppendSized(name);
    ++count_;
  }
  void Add(std::string_view name, std::string_view value) {
    Add(name);
    bytes_.AppendSized(value);
  }
  void Add(StreamId id, const StreamFields& fields) {
    Add(id.name().view());
    const size_t size = fields.size_bytes();
    bytes_.Wrote(fields.Put(PutVarint(bytes_.Tail(kVarintBytesMax + size), size)));
  }
  void Clear() {
    bytes_.Clear();
    count_ = 0;
  }

  [[nodiscard]] std::string_view bytes() const { return bytes_.view(); }
  [[nodiscard]] size_t count() const { return count_; }

 private:
  ByteBuffer bytes_;
  size_t count_ = 0;
};

}  // namespace cloakroom
