#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/resp/reply_scanner.h"
#include "store/env/network.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// A reply in RESP2, or the lack of one.
struct RespValue {
  enum class Kind : uint8_t { kLost, kError, kNull, kText, kArray };
  Kind kind = Kind::kLost;  // kLost: the command may or may not have been executed
  std::string text{};       // also of a number
  std::vector<RespValue> elements{};

  [[nodiscard]] bool ok() const { return kind > Kind::kError; }
  [[nodiscard]] bool is_null() const { return kind == Kind::kNull; }
  [[nodiscard]] bool Says(std::string_view word) const {
    return kind == Kind::kError && text.starts_with(word);
  }
  /// 0 if it is none.
  [[nodiscard]] int64_t number() const;
  [[nodiscard]] bool SaysAny(std::initializer_list<std::string_view> words) const;
  /// Whether this is a PARTIAL error that quotes the error `code` of a shard.
  [[nodiscard]] bool IsPartialFor(std::string_view code) const {
    return Says("PARTIAL") && text.find(code) != std::string::npos;
  }
  /// An element, or a null if there is none.
  [[nodiscard]] const RespValue& At(size_t index) const;
  /// The value of `name` in an array of pairs, or a null.
  [[nodiscard]] const RespValue& operator[](std::string_view name) const;
  /// The whole reply in one line.
  [[nodiscard]] std::string Shown() const;
};

/// How commands are sent: as a pipeline, in one transaction, or in one script. A slow script first
/// runs long enough to pause, if World::has_slow_scripts.
enum class Form : uint8_t { kPlain, kMulti, kScript, kSlowScript };
[[nodiscard]] std::string_view NameOf(Form form);
/// Whether the reply says that the command cannot run here or in this form, and had no effect.
[[nodiscard]] bool IsRefusal(const RespValue& reply, Form form);

/// The connection of an actor to one node after the other. The actor sleeps until a reply is there.
class RespClient final : private StreamEvents {
 public:
  /// `is_aware`: it uses cluster-client-port, and follows MOVED.
  explicit RespClient(World& world, bool is_aware = false, int db = 0)
      : world_(world), is_aware_(is_aware), db_(db) {}

  /// Sends a command to the node of the last one. If there is no connection, to any node.
  RespValue Ask(const Words& words);
  /// Sends commands in one write, and returns a reply for each. If a transaction or script fails as
  /// a whole, each gets its error. MOVED is not followed.
  std::vector<RespValue> AskAll(const std::vector<Words>& commands, Form form = Form::kPlain);
  /// Reports an error that no application should see in this weather.
  void CheckError(const Words& words, const RespValue& reply);
  /// Asks as an application does: now and then at another node, after a pause. An error that no
  /// application should see in this weather is a problem.
  ///   expected  a further error that this command may get
  RespValue Use(const Words& words, std::string_view expected = "?");
  /// Repeats a command until it has a reply that is no error.
  RespValue Insist(const Words& words);
  /// Sends a command, and closes the connection after `span_ms`. Returns all bytes that have come,
  /// or nothing if the connection has broken.
  std::optional<std::string> Listen(const Words& words, int64_t span_ms);
  /// Lets a subscriber stay connected without checking what it receives.
  void IgnoreMessages() { listens_ = true; }
  /// Sends commands, reads nothing for `span_ms`, and closes the connection after the first `count`
  /// replies. Returns those that have arrived.
  std::vector<RespValue> AskAndStall(const std::vector<Words>& commands, int64_t span_ms,
                                     size_t count);
  /// Has the next connection go to `host`.
  void GoTo(const Host& host);
  /// Counts the connections, and so tells whether two commands have used the same.
  [[nodiscard]] uint64_t connections() const { return connections_; }
  /// The address of the node that was asked last.
  [[nodiscard]] const std::string& node() const { return node_; }

  int64_t patience_ms = 7000;  // for a reply
  uint64_t pause_ms = 120;     // at most, before each Use

 private:
  [[nodiscard]] bool Connect();
  void Send(const std::vector<Words>& commands);
  [[nodiscard]] std::vector<RespValue> Exchange(const std::vector<Words>& commands);
  void Wake() { actor_->wakes_ms = 0; }

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override;
  void Ended() override { Broken(); }
  void Broken() override;
  void Written() override {}

  World& world_;
  const bool is_aware_;
  const int db_;
  std::string next_node_;  // empty: any
  std::string node_;
  StreamPtr stream_;
  uint64_t connections_ = 0;
  World::Actor* actor_ = nullptr;  // the one that waits for a reply
  ReplyScanner scanner_;
  std::string received_;
  bool listens_ = false;
  size_t awaited_ = 0;  // replies
  std::array<char, 8192> space_{};
};

}  // namespace cloakroom
