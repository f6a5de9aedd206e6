#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/sessions/capture_sink.h"
#include "store/snapshot/snapshot_format.h"
#include "store/snapshot/zstd_codec.h"

namespace cloakroom {

class Keyspace;

/// Encodes the output of a KeyspaceCapture as snapshot blocks.
class SnapshotEncoder final : public CaptureSink {
 public:
  /// A `zstd_level` of 0 disables compression. `origin` is Keyspace::origin(), or empty to omit it.
  SnapshotEncoder(const Keyspace& keys, const SnapshotHeader& header, std::string_view origin,
                  int zstd_level);

  /// Emits the last block of items and the end block.
  void Finish();

  /// Removes and returns the finished blocks.
  [[nodiscard]] std::string Take();
  [[nodiscard]] size_t pending_bytes() const { return out_.size(); }
  [[nodiscard]] size_t memory_bytes() const {
    return out_.capacity() + items_.capacity() + compressed_.capacity() +
           (compressor_ ? compressor_->memory_bytes() : 0);
  }
  /// The size of the largest string or element so far. An element is never split.
  [[nodiscard]] size_t largest_bytes() const { return largest_; }
  /// How many sessions, tombstones, marks and keys were written.
  [[nodiscard]] uint64_t entries() const { return end_.entries; }

  void OnSerial(uint64_t serial) override;
  void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                   DatabaseBinding binding) override;
  void OnSession(const CapturedSession& session) override;
  void OnTombstone(const SessionKey& key, TimeMs until) override;
  void OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) override;
  void OnEnded(std::string_view record) override;
  void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) override;
  void OnEntry(uint32_t db, const Entry& entry) override;
  void OnLarge(const LargeEntry& entry) override;
  void OnBytes(uint64_t number, std::string_view bytes) override;
  void OnElement(uint64_t number, ValueType type, const Element& element) override;

 private:
  void Begin(ItemKind kind) { items_ += static_cast<char>(kind); }
  void EndItem();
  void CutBlock();
  void Number(uint64_t value) { AppendVarint(items_, value); }
  void Deadline(TimeMs deadline);
  void AppendShape(const CapturedSession& session);
  [[nodiscard]] uint64_t ShapeOf(const CapturedSession& session);
  void AppendHead(uint32_t db, std::string_view key, ValueType type, Encoding encoding,
                  TimeMs deadline);

  const TimeMs time_;
  uint32_t salt_;
  std::optional<ZstdCompressor> compressor_;
  std::string out_;
  std::string items_;       // items of the block that is being filled
  std::string compressed_;  // reusable compression buffer
  uint32_t blocks_ = 0;
  SnapshotEnd end_;
  size_t largest_ = 0;
  std::unordered_map<uint64_t, uint64_t> shapes_;  // SessionShape::number -> number in snapshot
  std::pair<uint64_t, uint64_t> newest_shape_;     // the most recently used entry of shapes_
};

}  // namespace cloakroom
