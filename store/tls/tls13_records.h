#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "store/tls/tls_records.h"
#include "store/tls/traffic_key.h"

namespace cloakroom {

/// The records of TLS 1.3 after the handshake: RFC 8446, sections 4.6, 5 and 6. OpenSSL's own
/// records take about twice the time for a short request, and keep the state of the handshake.
///
///   | 23 | 3 3 | length, 2 bytes | content | its type | zeros | tag, 16 bytes |
///   |<-------- header --------->|<------- encrypted ------->|
class Tls13Records final : public TlsRecords {
 public:
  /// What a handshake hands over.
  struct Secrets {
    TrafficSuite suite;
    TrafficSecret own;
    TrafficSecret peer;
    bool is_client = false;
  };

  ///   records_max  see TlsLayer
  Tls13Records(const Secrets& secrets, TlsWire& wire, uint32_t records_max);
  ~Tls13Records() override { FreeRest(); }

  [[nodiscard]] bool has_input() const override;
  [[nodiscard]] Result<Taken> Read(std::span<char> space) override;
  [[nodiscard]] Result<void> Write(std::string_view bytes) override;
  void End() override;

 private:
  static constexpr size_t kMessageHeadBytes = 4;  // the type, and the length in 3 bytes

  [[nodiscard]] Result<Taken> ReadRecord(std::span<char> space);
  [[nodiscard]] Result<Taken> ReadAlert(std::string_view alert);
  [[nodiscard]] Result<void> ReadMessages(std::string_view part);
  [[nodiscard]] size_t TakeRest(std::span<char> space);
  void FreeRest();
  /// Sends the peer `alert`, and returns the error for OpenSSL's `reason`.
  [[nodiscard]] tl::unexpected<Error> Refuse(int alert, int reason);
  void Send(uint8_t type, std::string_view content);

  TlsWire& wire_;
  TrafficKey own_key_;
  TrafficKey peer_key_;
  uint32_t records_max_;
  bool is_client_;
  bool owes_update_ = false;   // the peer has asked for a new key
  uint8_t empty_records_ = 0;  // in a row

  std::string rest_;       // a record that was too long for the reader's space
  std::string_view kept_;  // what the reader has not taken of rest_

  // The handshake message that is arriving. It may be cut into several records.
  std::array<uint8_t, kMessageHeadBytes> head_{};
  uint8_t head_bytes_ = 0;   // 0: there is no such message
  uint32_t body_bytes_ = 0;  // that have not arrived
};

}  // namespace cloakroom
