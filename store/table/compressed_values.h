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

/// What the compressed entries of a keyspace share: their dictionaries, and the buffers in which
/// they are read. Tables tell it about each compressed entry that comes or goes.
///
/// `kept` is how many bytes at the start of a value are not compressed. The entry does not say it.
/// A value that does not expand to its length aborts the process.
class CompressedValues {
 public:
  /// The most that a compressed value may take with its trailer: four fifths.
  [[nodiscard]] static constexpr size_t StoredBytesMax(size_t plain_bytes) {
    return plain_bytes * 4 / 5;
  }
  /// Shorter values hardly save a step of a block's size.
  static constexpr size_t kPlainBytesMin = 32;

  // Dictionaries.

  /// Adds a dictionary, and returns its number. No value: all numbers are taken.
  [[nodiscard]] std::optional<uint8_t> Add(std::shared_ptr<const Dictionary> dictionary);
  /// Lets FreeUnused free a dictionary once no entry needs it.
  void Retire(uint8_t number);
  /// Frees the retired dictionaries that no entry needs, and the buffers with the last dictionary.
  void FreeUnused();
  [[nodiscard]] bool may_free() const { return may_free_; }
  [[nodiscard]] const std::shared_ptr<const Dictionary>& At(uint8_t number) const {
    return slots_[number].dictionary;
  }
  [[nodiscard]] bool IsUsed(uint8_t number) const { return slots_[number].entries > 0; }

  // Reading.

  /// A copy of a compressed entry with its plain value. It belongs to no table, and is valid until
  /// the second call after this one.
  [[nodiscard]] const Entry& PlainCopy(const Entry& entry, size_t kept = 0);
  /// The plain value of a compressed entry behind its kept bytes. It is valid until this is called
  /// for another value. A repeated call for the same one only compares bytes.
  [[nodiscard]] std::string_view PlainRest(const Entry& entry, size_t kept);

  // For tables.

  /// The block for `plain`, valid until the next call. Empty: it does not save enough.
  [[nodiscard]] std::string_view Compress(uint8_t dictionary, std::string_view plain);
  /// Writes the plain value behind the kept bytes to `out`.
  void Expand(const Entry& entry, size_t kept, char* out);
  void Count(const Entry& entry);
  void Uncount(const Entry& entry);

  struct Figures {
    uint64_t entries = 0;
    uint64_t plain_bytes = 0;  // of their values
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
    std::string rest_block;  // what `rest` was made of
    uint8_t rest_dictionary = 0;
  };

  std::array<Slot, CompressedTrailer::kDictionariesMax> slots_;
  bool may_free_ = false;
  std::unique_ptr<Buffers> buffers_;  // nullptr: there is no dictionary
  Figures figures_;
};

}  // namespace cloakroom
