#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// One page of a node's list of scripts.
struct ScriptPage {
  struct Piece {
    std::string_view bytes;
    bool kept = false;  // whether the script came from SCRIPT LOAD
    friend bool operator==(const Piece&, const Piece&) = default;
  };
  std::vector<Piece> pieces{};
  uint64_t offset = 0;  // where the first piece starts in its script
  uint64_t next = 0;    // the serial number at which the next page begins
  bool is_cut = false;  // the last piece is not the end of its text
  bool has_more = false;
  friend bool operator==(const ScriptPage&, const ScriptPage&) = default;
};

/// The payload of kAskScripts and kScripts. PROTOCOL.md describes it.
struct ScriptMessage {
  uint64_t run = 0;      // the random id of the sender's process
  uint64_t flushed = 0;  // identifies the newest SCRIPT FLUSH known to the sender
  uint64_t number = 0;   // the request's number, or 0 for an unsolicited message
  uint64_t search = 0;   // the newest search that the request serves
  // Only in a request.
  uint64_t list_run = 0;   // the process whose list the sender has partly read
  bool wants_all = false;  // also the scripts that the receiver has from other nodes
  /// In a request, `next` and `offset` are where the sender continues reading, and the pieces are
  /// the hashes that it is searching for.
  ScriptPage page{};
  friend bool operator==(const ScriptMessage&, const ScriptMessage&) = default;
};

[[nodiscard]] std::string EncodeScriptMessage(const ScriptMessage& message);
/// The pieces point into `bytes`. Fails with kDamaged on a malformed message.
[[nodiscard]] Result<ScriptMessage> DecodeScriptMessage(std::string_view bytes);

}  // namespace cloakroom
