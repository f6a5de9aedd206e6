#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "store/cluster/rows/row_context.h"
#include "store/cluster/rows/row_mail.h"
#include "store/cluster/rows/row_message.h"

namespace cloakroom {

/// The requests that this shard has open. Each is repeated until the owner of its slot answers,
/// wherever that slot goes. A request for a slot of this shard is executed here.
class RowCalls {
 public:
  using Execute = std::function<RowAnswer(const RowRequest& request)>;

  struct Call {
    RowRequest request;
    /// Gets the answer to the newest request, which is never kLater, and ends the call.
    std::function<void(const RowAnswer& answer)> answered;
    /// The slot for which this shard speaks. The call pauses while that is held or the log is full,
    /// so `answered` may write there. It ends without an answer when the slot is lost.
    std::optional<uint32_t> home{};
    /// When it ends with kSilent. Without a value it is never given up: it goes on after kFull.
    std::optional<int64_t> until_us{};
    bool pauses_first = false;
  };

  RowCalls(RowContext& context, RowMail& mail, Execute execute)
      : context_(context), mail_(mail), execute_(std::move(execute)) {}

  /// Begins a call in the next Step. Replaces the call of that name.
  void Begin(const std::string& name, Call call);
  /// Ends the call of that name, if there is one. Its request may still be executed.
  void Cancel(const std::string& name);

  /// Takes answers for the next Step.
  void OnAnswers(std::vector<RowAnswer> answers);
  /// Makes all requests anew, because those of an older topology may be dropped.
  void OnTopologyChanged();
  void Clear();

  void HandOutAnswers();
  /// Makes some of the requests that are due.
  void MakeRequests();
  [[nodiscard]] bool idle() const { return calls_.empty() && answers_.empty(); }
  /// Whether a request is due within `span_us`.
  [[nodiscard]] bool IsDue(int64_t span_us) const {
    return !due_.empty() && due_.begin()->first <= context_.clock.MonotonicUs() + span_us;
  }

 private:
  using Due = std::multimap<int64_t, const std::string*>;  // the names in calls_
  struct Open {
    Call call;
    Due::iterator due{};
    int64_t patience_us = 0;  // for how long the next request waits for its answer
    int64_t pause_us = 0;     // the last one, after kLater or while the call could not go on
    bool has_left = false;    // whether any request was sent
  };
  using Calls = std::map<std::string, Open>;

  [[nodiscard]] bool MayAct(const Call& call) const;
  void Schedule(Calls::iterator open, int64_t delay_us);
  void Pause(Calls::iterator open);
  void Make(Calls::iterator open);
  void Take(Calls::iterator open, const RowAnswer& answer);
  void ForgetRequest(Open& open);
  Call Erase(Calls::iterator open);

  RowContext& context_;
  RowMail& mail_;
  const Execute execute_;
  Calls calls_;
  Due due_;
  std::unordered_map<uint64_t, std::string> asked_;  // the calls by their newest requests' numbers
  std::vector<RowAnswer> answers_;
  uint64_t number_ = 0;
};

}  // namespace cloakroom
