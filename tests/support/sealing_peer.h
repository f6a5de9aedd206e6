#pragma once

#include <array>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/tls/tls13_records.h"

namespace cloakroom {

/// A stream that appends what is written to a string.
class SinkStream final : public Stream {
 public:
  explicit SinkStream(std::string& bytes) : bytes_(bytes) {}
  [[nodiscard]] Info info() const override { return {}; }
  void SetEvents(StreamEvents* /*events*/) override {}
  void StartReading() override {}
  void StopReading() override {}
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override {
    bytes_ += bytes;
    return bytes.size();
  }
  void Write(std::string bytes, size_t from) override { bytes_.append(bytes, from); }
  [[nodiscard]] size_t Unwritten() const override { return 0; }
  void SetKeepAlive(int /*seconds*/) override {}
  void Close() override { delete this; }

 private:
  std::string& bytes_;
};

/// A Tls13Records, and a peer that has its keys and seals whatever it is told to.
class SealingPeer {
 public:
  explicit SealingPeer(bool to_client, uint16_t suite = 0x1301)
      : secrets_(SecretsOf(to_client, suite)),
        sealing_(TrafficKey::Use::kSeal, secrets_.suite, secrets_.peer),
        opening_(TrafficKey::Use::kOpen, secrets_.suite, secrets_.own),
        wire_(StreamPtr(new SinkStream(written_))),
        records_(secrets_, wire_, 1000) {}

  /// The next record.
  ///   inner  its content, its type and its padding
  [[nodiscard]] std::string Seal(std::string_view inner) {
    const size_t body_bytes = inner.size() + TrafficKey::kTagBytes;
    std::string record{23, 3, 3, static_cast<char>(body_bytes >> 8), static_cast<char>(body_bytes)};
    record.append(inner).append(TrafficKey::kTagBytes, '\0');
    sealing_.Seal(record);
    return record;
  }
  void UpdateKey() { sealing_.Update(); }

  /// Gives `bytes` to the records in pieces. Returns what a reader gets, and behind it "<end>" or
  /// the error in "<>".
  [[nodiscard]] std::string Deliver(std::string_view bytes, size_t piece_bytes = SIZE_MAX,
                                    size_t space_bytes = 20'000) {
    std::string seen;
    std::string space(space_bytes, '\0');
    for (; !bytes.empty(); bytes.remove_prefix(std::min(piece_bytes, bytes.size()))) {
      wire_.Offer(bytes.substr(0, piece_bytes));
      while (records_.has_input()) {
        const Result<TlsRecords::Taken> taken = records_.Read(space);
        if (!taken) return seen + "<" + taken.error().message + ">";
        if (taken->ended) return seen + "<end>";
        seen.append(space, 0, taken->size_bytes);
      }
      wire_.Keep();
    }
    return seen;
  }

  /// The content and the type of the one record that was written. Empty: there is none.
  [[nodiscard]] std::string Answer() {
    if (written_.empty()) return {};
    std::string inner(written_.size() - TrafficKey::kHeaderBytes - TrafficKey::kTagBytes, '\0');
    CHECK(opening_.Open(written_, inner.data()));
    return inner;
  }

 private:
  static Tls13Records::Secrets SecretsOf(bool to_client, uint16_t suite) {
    Tls13Records::Secrets secrets{TrafficSuite::Of(suite).value(), {}, {}, to_client};
    secrets.own.bytes.fill('o');
    secrets.peer.bytes.fill('p');
    secrets.own.size_bytes = secrets.peer.size_bytes = suite == 0x1302 ? 48 : 32;
    return secrets;
  }

  Tls13Records::Secrets secrets_;
  TrafficKey sealing_;
  TrafficKey opening_;
  std::string written_;
  TlsWire wire_;
  Tls13Records records_;
};

}  // namespace cloakroom
