#include "client/cli/cluster/cluster_progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

#include "client/cli/cluster/cluster_link.h"

namespace cloakroom {
namespace {

constexpr int kLooksPerLine = 50;
constexpr int kBarChars = 30;
// Two warnings count as the same if their first kWarningChars characters match.
constexpr size_t kWarningChars = 24;

/// Returns the completed fraction of the work, given the remaining and the total amount.
double Done(uint64_t left, uint64_t most) {
  return most == 0 ? 1 : 1 - static_cast<double>(left) / static_cast<double>(most);
}

std::string Bar(double done, const std::string& text) {
  std::string bar(static_cast<size_t>(done * kBarChars), '#');
  bar.resize(kBarChars, '.');
  return fmt::format("[{}] {:3.0f} %  {}", bar, done * 100, text);
}

/// Draws the progress bar. `most_slots` and `most_bytes` are the largest remaining amounts seen so
/// far.
std::string Bar(const ClusterReport& report, uint64_t most_slots, uint64_t most_bytes) {
  // Bytes measure progress better than slots, because many slots change owner at once.
  const double done = report.move_bytes_left > 0 ? Done(report.move_bytes_left, most_bytes)
                                                 : Done(report.slots_to_move, most_slots);
  return Bar(done, MovesText(report));
}

}  // namespace

Progress::Progress(std::string awaited, int quiet_ms)
    : awaited_(std::move(awaited)),
      quiet_looks_(quiet_ms / kLookEachMs),
      is_terminal_(isatty(STDERR_FILENO) != 0) {}

Progress::~Progress() {
  if (has_bar_) std::fputs("\n", stderr);
}

void Progress::EraseBar() {
  if (std::exchange(has_bar_, false)) std::fputs("\r\x1b[K", stderr);
}

void Progress::Say(const std::string& line, std::FILE* out) {
  EraseBar();
  fmt::print(out, "{}\n", line);
}

bool Progress::IsLineDue() {
  return ++looks_ >= quiet_looks_ && (looks_ - quiet_looks_) % kLooksPerLine == 0;
}

void Progress::Show(std::optional<double> done, const std::string& text) {
  const std::string line = done ? Bar(*done, text) : text;
  has_bar_ = is_terminal_;
  // A line that wraps could not be overwritten, so wrapping is off while it is printed.
  if (has_bar_)
    fmt::print(stderr, "\r\x1b[K\x1b[?7l{}\x1b[?7h", line);
  else if (IsLineDue())
    Say(line);
}

void Progress::Show(const ClusterReport& report) {
  most_slots_ = std::max(most_slots_, report.slots_to_move);
  most_bytes_ = std::max(most_bytes_, report.move_bytes_left);
  if (IsLineDue() && !(has_bar_ && report.slots_to_move > 0))
    Say(fmt::format("waiting for {}{}", awaited_,
                    report.slots_to_move > 0 ? ": " + MovesText(report) : ""));
  // A warning may explain why the command is stuck. Each warning is printed once, even if its
  // numbers change.
  std::map<std::string, int> warned;
  for (const std::string& warning : report.warnings) {
    const std::string key = warning.substr(0, kWarningChars);
    if ((warned[key] = warned_[key] + 1) == quiet_looks_) Say("warning: " + warning);
  }
  warned_ = std::move(warned);
  has_bar_ = is_terminal_ && most_slots_ > 0;
  if (has_bar_) fmt::print(stderr, "\r{}\x1b[K", Bar(report, most_slots_, most_bytes_));
}

Result<std::string> CallWithProgress(const Endpoint& endpoint, const std::vector<std::string>& args,
                                     int quiet_ms) {
  TRY(Link link, Link::Open(endpoint));
  // Drain TLS's post-handshake messages first, so that they are not mistaken for the start of the
  // reply.
  if (endpoint.tls) TRY_VOID(link.Call(std::vector<std::string>{"PING"}));
  TRY_VOID(link.Send(args));
  Progress progress(
      fmt::format("the answer of {}:{} to {}", endpoint.host, endpoint.port, fmt::join(args, " ")),
      quiet_ms);
  Result<Link> other = Fail(Code::kUnavailable, "not needed yet");
  for (bool is_first = true; !link.HasReply(std::chrono::milliseconds(Progress::kLookEachMs));) {
    if (std::exchange(is_first, false)) other = Link::Open(endpoint);
    progress.Show(other ? AskReport(*other).value_or(ClusterReport()) : ClusterReport());
  }
  return TextOf(link.Next());
}

}  // namespace cloakroom
