#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/table/dictionary.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The dictionaries and decompression buffers shared by a keyspace's compressed entries. Tables
/// report each compressed entry that they add or remove.
///
/// `kept` is the length of a value's uncompressed prefix, which the entry does not store. A value
/// that does not decompress to its recorded length aborts the process.
class CompressedValues {
 public:
  /// The maximum size of a compressed value, including its trailer.
  [[nodiscard]] static constexpr size_t StoredBytesMax(size_t plain_bytes) {
    return plain_bytes * 4 / 5;
  }
  /// Shorter values rarely shrink to a smaller size class.
  static constexpr size_t kPlainBytesMin = 32;

  // Dictionaries.

  /// Adds a dictionary and returns its number, or nullopt if all numbers are in use.
  [[nodiscard]] std::optional<uint8_t> Add(std::shared_ptr<const Dictionary> dictionary);
  /// Lets FreeUnused free a dictionary once no entry needs it.
  void Retire(uint8_t number);
  /// Frees unused retired dictionaries, and the buffers if no dictionary remains.
  void FreeUnused();
  [[nodiscard]] bool may_free() const { return may_free_; }
  [[nodiscard]] const std::shared_ptr<const Dictionary>& At(uint8_t number) const {
    return slots_[number].dictionary;
  }
  [[nodiscard]] bool IsUsed(uint8_t number) const { return slots_[number].entries > 0; }

  // Reading.

  /// Returns a decompressed copy of `entry`, outside any table. It survives one more call.
  [[nodiscard]] const Entry& PlainCopy(const Entry& entry, size_t kept = 0);
  /// Returns the decompressed value after its `kept` prefix. Valid until a call for another value.
  /// Repeating the call for the same value costs only a comparison.
  [[nodiscard]] std::string_view PlainRest(const Entry& entry, size_t kept);

  // For tables.

  /// Returns the compressed block, valid until the next call. Empty if it saves too little.
  [[nodiscard]] std::string_view Compress(uint8_t dictionary, std::string_view plain);
  /// Decompresses the value after its `kept` prefix into `out`.
  void Expand(const Entry& entry, size_t kept, char* out);
  void Count(const Entry& entry);
  void Uncount(const Entry& entry);

  struct Figures {
    uint64_t entries = 0;
    uint64_t plain_bytes = 0;  // uncompressed size of their values
    uint64_t stored_bytes = 0;
    uint64_t dictionaries = 0;
    uint64_t overhead_bytes = 0;  // dictionaries and buffers
    // Counters.
    uint64_t compressed = 0;
    uint64_t refused = 0;  // values that did not save enough
    uint64_t expanded = 0;

    [[nodiscard]] uint64_t saved_bytes() const { return plain_bytes - stored_bytes; }
  };
  [[nodiscard]] Figures figures() const;

 private:
  struct Slot {
    std::shared_ptr<const Dictionary> dictionary;  // nullptr: the number is free
    uint64_t entries = 0;
    bool retired = false;
  };
  struct Buffers {
    BlockCodec codec;
    std::array<std::string, 2> copies;
    size_t newest_copy = 0;
    std::string rest;
    std::string rest_block;  // the compressed source of `rest`
    uint8_t rest_dictionary = 0;
  };

  std::array<Slot, CompressedTrailer::kDictionariesMax> slots_;
  bool may_free_ = false;
  std::unique_ptr<Buffers> buffers_;  // nullptr: there is no dictionary
  Figures figures_;
};

}  // namespace cloakroom
