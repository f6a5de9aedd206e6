#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/byte_buffer.h"
#include "store/rdb/rdb_format.h"

namespace cloakroom {

/// Builds listpacks (see compact_form.h), one after another. Each must stay below 4 GiB.
class ListpackWriter {
 public:
  explicit ListpackWriter(ListpackForm form = ListpackForm::kOld) : form_(form) { Clear(); }

  /// Like Redis, stores a canonical decimal string as an integer.
  void Add(std::string_view element);
  void AddInteger(int64_t number) {
    if (number < 0 || number > 127) return AddLongInteger(number);
    char* const at = bytes_.Tail(2);
    at[0] = static_cast<char>(number);
    at[1] = 1;
    bytes_.Wrote(at + 2);
    ++count_;
  }
  /// Ends the listpack and returns it. Call Clear before the next Add.
  [[nodiscard]] std::string_view Finish();
  void Clear();

  [[nodiscard]] bool empty() const { return count_ == 0; }
  [[nodiscard]] size_t size_bytes() const { return bytes_.size(); }

 private:
  void AddLongInteger(int64_t number);
  void EndEntry(const char* entry, char* end);

  const ListpackForm form_;
  ByteBuffer bytes_;
  uint64_t count_ = 0;
};

}  // namespace cloakroom
