#include "client/cli/incident/login_summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/cli/incident/retrier.h"
#include "store/base/hash.h"
#include "store/base/number.h"
#include "store/base/text/device_name.h"
#include "store/base/text/ip_range.h"

namespace cloakroom::incident {
namespace {

constexpr TimeMs kChartMinuteMs = 60'000;
constexpr size_t kSeenMax = 400'000;
constexpr unsigned kSeenSlotShift = 50;
constexpr size_t kIpv6Bytes = 16;
constexpr size_t kIpv6NetworkBytes = 8;

using NamedReplies = std::vector<std::pair<const char*, ReplyTree>>;

ReplyTree TextReply(std::string text) { return {ReplyKind::kString, std::move(text)}; }
ReplyTree NumberReply(auto number) { return {ReplyKind::kInteger, std::to_string(number)}; }
ReplyTree MapReply(const NamedReplies& entries) {
  ReplyTree map{.kind = ReplyKind::kMap};
  for (const auto& [name, value] : entries)
    map.elements.insert(map.elements.end(), {TextReply(name), value});
  return map;
}

/// The bytes by which an address is ranked, or "". One IPv6 host can choose any address of its /64
/// network. Those that begin with a zero byte, such as ::1 or NAT64's, are not in such a network.
std::string NetworkOf(std::string_view address) {
  std::string binary = BinaryAddress(address);
  if (binary.size() == kIpv6Bytes && binary[0] != 0) binary.resize(kIpv6NetworkBytes);
  return binary;
}

NamedReplies DescribeNetwork(std::string binary) {
  const bool is_range = binary.size() == kIpv6NetworkBytes;
  if (is_range) binary.resize(kIpv6Bytes);
  return {{"address", TextReply(BinaryAddressText(binary) + (is_range ? "/64" : ""))}};
}

NamedReplies DescribeRankedAgent(const std::string& agent) {
  return {{"agent", TextReply(agent)}, {"device", TextReply(DeviceName(agent))}};
}

ReplyTree RowsOf(const Ranking& ranking, auto describe) {
  ReplyTree rows{.kind = ReplyKind::kArray};
  for (const Ranking::Row& row : ranking.Top()) {
    NamedReplies entries = describe(row.key);
    entries.emplace_back("users", NumberReply(row.users));
    entries.emplace_back("sessions", NumberReply(row.sessions));
    rows.elements.push_back(MapReply(entries));
  }
  return rows;
}

}  // namespace

LoginSummary::Chart::Chart(TimeMs now, TimeMs step, size_t steps)
    : start((now / kChartMinuteMs + 1) * kChartMinuteMs - step * static_cast<TimeMs>(steps)),
      step_ms(step),
      logins(steps) {}

void LoginSummary::Chart::Add(TimeMs time) {
  // The last step also takes the logins that happen during the scan.
  if (time >= start)
    ++logins[std::min(static_cast<size_t>((time - start) / step_ms), logins.size() - 1)];
}

ReplyTree LoginSummary::Chart::Report() const {
  ReplyTree counts{.kind = ReplyKind::kArray};
  uint64_t total = 0;
  for (const uint64_t count : logins) {
    counts.elements.push_back(NumberReply(count));
    total += count;
  }
  return MapReply({{"total", NumberReply(total)},
                   {"start", NumberReply(start)},
                   {"step", NumberReply(step_ms)},
                   {"logins", counts}});
}

LoginSummary::LoginSummary(std::string ns, TimeMs now, TimeMs since)
    : ns_(std::move(ns)),
      since_(since),
      hour_(now, kChartMinuteMs, 60),
      day_(now, 60 * kChartMinuteMs, 24) {}

std::vector<std::string> LoginSummary::NextCommand() const {
  const TimeMs earliest = std::max<TimeMs>(std::min(since_, day_.start), 0);
  return {"SESSION.SCAN",         ns_,   "CURSOR", cursor_, "COUNT",
          std::to_string(count_), "ALL", "LOGINS", "SINCE", std::to_string(earliest)};
}

Result<void> LoginSummary::Take(const ReplyTree& reply, int64_t took_us) {
  if (reply.elements.size() != 2)
    return Fail(Code::kVerbatim, "SESSION.SCAN did not return a list");
  ChooseCount(std::ssize(reply.elements[1].elements), took_us);
  for (const ReplyTree& session : reply.elements[1].elements) Add(LoginOf(session));
  cursor_ = reply.elements[0].text;
  const double before = std::exchange(share_, ShareBefore(reply.elements[0]));
  const auto slot = static_cast<uint64_t>(share_ * kSlotCount);
  if (share_ != before)
    absl::erase_if(seen_, [slot](uint64_t each) { return each >> kSeenSlotShift < slot; });
  return {};
}

// A login waits while its node reads or merges a page, so pages are short. Over a slow network they
// must be longer for the scan to finish soon. A few pages of one session measure the network.
void LoginSummary::ChooseCount(int64_t listed, int64_t took_us) {
  constexpr int kProbes = 5;
  if (pages_ < kProbes) round_trip_us_ = std::min(round_trip_us_, took_us);
  const int64_t wanted = std::clamp<int64_t>(round_trip_us_ / 4, 50, 5000);
  if (++pages_ == kProbes) count_ = wanted;
  // In a scattered namespace, each shard adds its own `count_` sessions to a page.
  if (pages_ > kProbes && listed > 2 * wanted)
    count_ = std::max(count_ * 2 * wanted / listed, wanted / 10);
}

LoginSummary::Login LoginSummary::LoginOf(const ReplyTree& session) {
  constexpr size_t kJoinedItems = 5;
  if (const auto& parts = session.elements; parts.size() == kJoinedItems)
    return {parts[0].text, parts[1].text, parts[2].Number(), parts[3].text, parts[4].text};
  std::string_view rest = session.text;
  if (rest.empty()) return {};
  // Each item begins with a separator that occurs in no item.
  const auto take = [&rest, separator = rest.front()] {
    const size_t end = std::min(rest.find(separator, 1), rest.size());
    const std::string_view item = std::exchange(rest, rest.substr(end)).substr(0, end);
    return item.empty() ? item : item.substr(1);
  };
  Login login{.handle = take(), .user = take()};
  static_cast<void>(ParseInteger(take(), login.time));
  login.address = take();
  login.agent = take();
  return login;
}

void LoginSummary::Add(const Login& login) {
  const uint64_t slot = SlotOf(login.user);
  // A scan can repeat sessions after a failover.
  if (login.user.empty() || !IsFirst(slot, HashBytes(login.handle, 0))) return;
  ++scanned_;
  hour_.Add(login.time);
  day_.Add(login.time);
  if (login.time < since_) return;
  ++ranked_;
  const auto rank = [&](Ranking& ranking, std::string_view key, uint64_t seed) {
    const uint64_t hash = HashBytes(key, seed);
    if (!key.empty()) ranking.Add(key, hash, IsFirst(slot, HashBytes(login.user, hash)));
  };
  rank(addresses_, NetworkOf(login.address), 1);
  rank(agents_, login.agent, 2);
}

bool LoginSummary::IsFirst(uint64_t slot, uint64_t hash) {
  if (seen_.size() >= kSeenMax) {
    seen_.clear();
    has_forgotten_ = true;
  }
  return seen_.insert(slot << kSeenSlotShift | hash >> (64 - kSeenSlotShift)).second;
}

ReplyTree LoginSummary::Report() const {
  ReplyTree caveats{.kind = ReplyKind::kArray};
  for (const auto& [ranking, keys] : {std::pair(&addresses_, "addresses"), {&agents_, "agents"}})
    if (ranking->error_max() > 0)
      caveats.elements.push_back(TextReply(
          fmt::format("There are very many {}, so their numbers of users may be up to {} too low.",
                      keys, ranking->error_max())));
  if (has_forgotten_)
    caveats.elements.push_back(
        TextReply("One slot has very many sessions, so a few users may be counted twice."));
  return MapReply({{"last_hour", hour_.Report()},
                   {"last_day", day_.Report()},
                   {"since", NumberReply(since_)},
                   {"sessions", NumberReply(ranked_)},
                   {"addresses", RowsOf(addresses_, DescribeNetwork)},
                   {"agents", RowsOf(agents_, DescribeRankedAgent)},
                   {"caveats", caveats}});
}

}  // namespace cloakroom::incident
