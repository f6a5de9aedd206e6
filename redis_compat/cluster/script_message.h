#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// A part of the list of scripts that a node has.
struct ScriptPage {
  struct Piece {
    std::string_view bytes;
    bool kept = false;  // by SCRIPT LOAD
    friend bool operator==(const Piece&, const Piece&) = default;
  };
  std::vector<Piece> pieces{};
  uint64_t offset = 0;  // of the first piece in its text
  uint64_t next = 0;    // the serial number at which the next page begins
  bool is_cut = false;  // the last piece is not the end of its text
  bool has_more = false;
  friend bool operator==(const ScriptPage&, const ScriptPage&) = default;
};

/// The payload of kAskScripts and kScripts. PROTOCOL.md describes it.
struct ScriptMessage {
  uint64_t run = 0;      // of the sender's process
  uint64_t flushed = 0;  // names the newest SCRIPT FLUSH that the sender knows
  uint64_t number = 0;   // of the question; 0: nobody has asked
  uint64_t search = 0;   // the newest search that the question serves
  // Only in a question.
  uint64_t list_run = 0;   // the process of whose list the sender has read a part
  bool wants_all = false;  // also the scripts that the receiver has from other nodes
  /// In a question: `next` and `offset` tell where the sender goes on reading, and the pieces are
  /// the hashes that it searches.
  ScriptPage page{};
  friend bool operator==(const ScriptMessage&, const ScriptMessage&) = default;
};

[[nodiscard]] std::string EncodeScriptMessage(const ScriptMessage& message);
/// The pieces are parts of `bytes`.
///   errors  kDamaged  the bytes are malformed
[[nodiscard]] Result<ScriptMessage> DecodeScriptMessage(std::string_view bytes);

}  // namespace cloakroom
