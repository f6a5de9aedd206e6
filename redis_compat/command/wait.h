#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <variant>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/table/entry.h"

namespace cloakroom {

struct Evictions;
struct SlotSearch;

namespace await {

/// The end of a job of the JobTable.
struct Job {
  uint64_t id = 0;
};
/// A change of the server's state.
enum class Event : uint8_t {
  kUnpaused,
  kScriptEnded,
  kAcknowledged,  // the disk or a replica has confirmed further records
  kSaveEnded,
  kPromotionEnded,
  kNodeAnswered,  // a voter has answered a lease request, or a node has told its topology version
  kCopyChanged,   // the copy to a Redis has reached another state
};
/// An element at one of the keys of Wait::pop.
struct Keys {};
/// Memory that eviction has yet to free, or space in the log.
struct Room {
  size_t memory_bytes = 0;
  uint64_t log_bytes = 0;
};
/// Memory for a large reply, which other clients hold. The command polls for it.
struct ReplyRoom {
  size_t bytes = 0;
  size_t value_bytes = 0;  // see BufferBudget::RoomFor
  TimeMs gives_up_ms = 0;
};
/// A route for the request: its slot is migrating or has no known primary, or forwarding is paused.
struct Slot {};
/// The answer of another shard, or the release of a lock that is held until one answers.
struct RemoteCall {
  uint64_t client = 0;
};
/// Nothing but Wait::until_ms.
struct Timeout {};

}  // namespace await

using WaitReason = std::variant<std::monostate, await::Job, await::Event, await::Keys, await::Room,
                                await::ReplyRoom, await::Slot, await::RemoteCall, await::Timeout>;

/// The code with which a suspended command leaves its handler, so that TRY propagates it. No client
/// sees it. It is not a member of Code, which the client library exports.
inline constexpr auto kSuspendedCode = static_cast<Code>(0xff);

template <typename T>
[[nodiscard]] bool IsSuspended(const Result<T>& result) {
  return !result && result.error().code == kSuspendedCode;
}
/// Ignores a failure, but propagates a suspension.
template <typename T>
[[nodiscard]] Result<void> IgnoreFailure(const Result<T>& result) {
  return IsSuspended(result) ? Fail(kSuspendedCode, "") : Result<void>();
}

/// The state of a suspended command. It stays in its client's input, and runs again from the start
/// when it is woken. That may happen early, so a handler checks its condition each time.
struct Wait {
  // What an earlier run of the command has started. An id of 0 means nothing yet.
  struct Job {
    uint64_t id = 0;
    int64_t count = 0;  // the reply, if it is known at the start
  };
  struct Call {
    uint64_t id = 0;      // of a login or rename between shards
    TimeMs since_ms = 0;  // steady time at which it began to wait for other calls
    std::shared_ptr<const Evictions> evictions{};  // that follow the login
    std::shared_ptr<SlotSearch> search{};          // of SESSION.SCAN
  };
  struct CopyOut {
    uint64_t id = 0;
  };
  struct Promotion {};
  /// A write that needs the memory of flushed data.
  struct Freeing {
    TimeMs gives_up_ms = 0;
  };
  /// A blocking command. Its connection is still read, so that a disconnect is noticed.
  struct Pop {
    enum Stage : uint8_t { kNone, kNotRun, kOnKeys, kForwarded, kUnblocking };
    Stage stage = kNotRun;
    ValueType type{};      // of the keys that it waits for
    size_t first_key = 0;  // the index of a word
    size_t keys = 0;
    size_t request_bytes = 0;
    std::optional<std::string_view> ready_key{};  // the key for which it runs again
    bool ends_with_error = false;                 // kUnblocking: for CLIENT UNBLOCK ERROR
  };

  WaitReason reason;              // cleared before each run
  TimeMs until_ms = kNoDeadline;  // steady time at which it is woken, whatever the reason
  std::variant<std::monostate, Job, Call, CopyOut, Promotion, Freeing, Pop> progress;

  /// Suspends the command until it is woken for `why`. The handler must return the result, and its
  /// batch and reply are dropped. Not allowed inside a transaction or script.
  [[nodiscard]] tl::unexpected<Error> Suspend(const WaitReason& why) {
    reason = why;
    return Fail(kSuspendedCode, "");
  }
  [[nodiscard]] bool suspended() const { return reason.index() != 0; }
  [[nodiscard]] const await::Room* room() const { return std::get_if<await::Room>(&reason); }
  /// The command's progress, which is created on first use.
  template <typename T>
  T& Progress() {
    T* const known = std::get_if<T>(&progress);
    return known != nullptr ? *known : progress.emplace<T>();
  }
  /// Whether the command may already have had an effect in another shard.
  [[nodiscard]] bool has_call() const {
    const Call* const call = std::get_if<Call>(&progress);
    return call != nullptr && call->id != 0;
  }
  [[nodiscard]] Pop& pop() { return Progress<Pop>(); }
  [[nodiscard]] Pop::Stage pop_stage() const {
    const Pop* const known = std::get_if<Pop>(&progress);
    return known == nullptr ? Pop::kNone : known->stage;
  }
  /// Called when the command has ended.
  void End() {
    reason.emplace<std::monostate>();
    until_ms = kNoDeadline;
    progress.emplace<std::monostate>();
  }
};

}  // namespace cloakroom
