#include "tests/support/sim_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <deque>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr uint16_t kFirstPort = 7000;
constexpr int kReadsMax = 8;  // reads of a stream in one pass
constexpr std::string_view kSubnet = "10.0.0.";

/// The machine with this address. Its last number tells, whatever the subnet.
size_t MachineOf(std::string_view host) {
  size_t number = 0;
  std::from_chars(host.data() + host.rfind('.') + 1, host.data() + host.size(), number);
  return number - 1;
}

}  // namespace

/// A connection with two ends, and the bytes under way to each.
struct SimCluster::Connection {
  struct Piece {
    std::string bytes;
    int64_t due_us;
  };
  struct End {
    size_t machine = 0;
    Machine* loop = nullptr;      // that machine, or its side loop
    SimStream* stream = nullptr;  // nullptr: this end is closed
    std::deque<Piece> wire;       // pieces under way to this end
    std::string arrived;          // bytes that it has not read yet
    size_t bytes = 0;             // bytes in `wire` and `arrived`
    int64_t newest_due_us = 0;
    std::optional<int64_t> end_us;    // when it sees that the other end has closed
    std::optional<int64_t> break_us;  // when it sees that the connection is broken
    bool deaf = false;                // bytes to this end are lost, and nobody hears of it
    bool trickles = false;            // the other end was closed while the direction was blocked
  };
  uint64_t id = 0;
  std::array<End, 2> ends;
};

class SimCluster::SimStream final : public Stream {
 public:
  SimStream(SimCluster& cluster, std::shared_ptr<Connection> connection, size_t side, Info info)
      : cluster_(cluster),
        connection_(std::move(connection)),
        side_(side),
        info_(std::move(info)),
        machine_(*connection_->ends[side].loop) {
    machine_.streams_.push_back(this);
    machine_.WakeAt(0);
  }

  [[nodiscard]] Info info() const override { return info_; }
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override {
    reading_ = true;
    machine_.WakeAt(DueUs());
  }
  void StopReading() override { reading_ = false; }
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override {
    if (!pending_.empty() || broken_) return 0;
    return cluster_.Put(*connection_, side_, bytes);
  }
  void Write(std::string bytes, size_t from) override {
    pending_ = bytes.substr(from);
    machine_.WakeAt(0);
  }
  [[nodiscard]] size_t Unwritten() const override { return pending_.size(); }
  void SetKeepAlive(int /*seconds*/) override {}
  void Close() override {
    cluster_.Close(*connection_, side_);
    closed_ = true;
    *std::ranges::find(machine_.streams_, this) = nullptr;
    if (!polling_) delete this;
  }

  /// Tells what is due. Each event may close the stream.
  void Poll() {
    polling_ = true;
    TellAll();
    polling_ = false;
    if (closed_) return delete this;
    machine_.WakeAt(DueUs());
  }

 private:
  /// When there may be something to tell.
  [[nodiscard]] int64_t DueUs() const {
    const Connection::End& end = connection_->ends[side_];
    if (broken_ || events_ == nullptr) return INT64_MAX;
    if (reading_ && !end.arrived.empty()) return 0;
    int64_t due_us = pending_.empty() ? INT64_MAX : cluster_.now_us_ + 1;
    const Direction& way = cluster_.direction(connection_->ends[1 - side_].machine, end.machine);
    if (way.blocked)
      return !end.wire.empty() && end.wire.front().due_us <= way.passed_us ? 0 : due_us;
    if (!end.wire.empty()) due_us = std::min(due_us, end.wire.front().due_us);
    if (reading_ && !ended_) due_us = std::min(due_us, end.end_us.value_or(INT64_MAX));
    return std::min(due_us, end.break_us.value_or(INT64_MAX));
  }

  void TellAll() {
    Connection::End& end = connection_->ends[side_];
    const size_t from = connection_->ends[1 - side_].machine;
    const bool blocked = cluster_.direction(from, end.machine).blocked;
    const int64_t now_us = cluster_.now_us_;
    if (blocked && !end.wire.empty()) cluster_.counts_.held += end.wire.front().bytes.size();
    if (!blocked && std::exchange(end.trickles, false)) {
      // A kernel retransmits segment by segment, so the process acts on them before the end comes.
      int64_t due_us = now_us;
      for (Connection::Piece& piece : end.wire) piece.due_us = std::exchange(due_us, due_us + 1000);
      end.end_us = due_us;
    }
    const int64_t until_us = blocked ? cluster_.direction(from, end.machine).passed_us : now_us;
    while (!end.wire.empty() && end.wire.front().due_us <= until_us) {
      end.arrived += end.wire.front().bytes;
      end.wire.pop_front();
    }
    if (events_ == nullptr || broken_) return;
    Deliver(end);
    if (closed_) return;
    if (blocked) return Drain();
    if (end.break_us && *end.break_us <= now_us) {
      broken_ = true;
      cluster_.Note(connection_->id * 4 + 1);
      return events_->Broken();
    }
    if (reading_ && end.end_us && *end.end_us <= now_us && end.bytes == 0 && !ended_) {
      ended_ = true;
      cluster_.Note(connection_->id * 4 + 2);
      events_->Ended();
      if (closed_) return;
    }
    Drain();
  }

  void Deliver(Connection::End& end) {
    for (int reads = 0; reads < kReadsMax && reading_ && !closed_; ++reads) {
      if (end.arrived.empty()) return;
      const std::span<char> space = events_->ReadSpace();
      size_t size = std::min(space.size(), end.arrived.size());
      if (size == 0 || closed_) return;
      if (cluster_.random_.Below(6) == 0) size = 1 + cluster_.random_.Below(size);
      std::copy_n(end.arrived.data(), size, space.data());
      end.arrived.erase(0, size);
      end.bytes -= size;
      cluster_.Note(connection_->id * 4 + 3);
      cluster_.Note(size);
      events_->Received(size);
    }
  }
  void Drain() {
    if (pending_.empty() || broken_) return;
    pending_.erase(0, cluster_.Put(*connection_, side_, pending_));
    if (pending_.empty()) events_->Written();
  }

  SimCluster& cluster_;
  std::shared_ptr<Connection> connection_;
  const size_t side_;
  Info info_;
  Machine& machine_;
  StreamEvents* events_ = nullptr;
  std::string pending_;
  bool reading_ = false;
  bool ended_ = false;
  bool broken_ = false;
  bool polling_ = false;
  bool closed_ = false;
};

class SimCluster::Machine::SimListener final : public Listener {
 public:
  SimListener(Machine& machine, uint16_t port, std::function<void(StreamPtr)> call)
      : accepted(std::move(call)), machine_(machine), port_(port) {}
  [[nodiscard]] uint16_t port() const override { return port_; }
  void Close() override {
    std::erase(machine_.listeners_, this);
    delete this;
  }
  std::function<void(StreamPtr)> accepted;
  std::deque<StreamPtr> waiting;  // connections that the process has not accepted yet

 private:
  Machine& machine_;
  const uint16_t port_;
};

class SimCluster::Machine::SimConnecting final : public Connecting {
 public:
  SimConnecting(Machine& machine, size_t target, uint16_t target_port,
                std::function<void(Result<StreamPtr>)> call)
      : to(target), port(target_port), done(std::move(call)), machine_(machine) {}
  void Close() override {
    std::erase(machine_.connecting_, this);
    delete this;
  }
  size_t to;
  uint16_t port;
  int64_t due_us = 0;
  std::function<void(Result<StreamPtr>)> done;

 private:
  Machine& machine_;
};

class SimCluster::Machine::SimTimer final : public Timer {
 public:
  SimTimer(Machine& machine, std::function<void()> call)
      : fire(std::move(call)), id(machine.next_timer_++), machine_(machine) {
    machine_.timers_.push_back(this);
  }
  ~SimTimer() override { std::erase(machine_.timers_, this); }
  void Start(TimeMs delay_ms) override {
    due_us = machine_.NowUs() + delay_ms * 1000;
    machine_.timer_due_us_ = std::min(machine_.timer_due_us_, *due_us);
  }
  void Stop() override { due_us.reset(); }

  std::function<void()> fire;
  std::optional<int64_t> due_us;
  const uint64_t id;

 private:
  Machine& machine_;
};

SimCluster::SimCluster(uint64_t seed, size_t machines, size_t buffer_bytes)
    : random_(seed), buffer_bytes_(buffer_bytes), directions_(machines * machines) {
  for (size_t i = 0; i < machines; ++i) machines_.push_back(std::make_unique<Machine>(*this, i));
}
SimCluster::~SimCluster() = default;

PeerAddress SimCluster::AddressOf(size_t i) {
  return {std::string(kSubnet) + std::to_string(i + 1), static_cast<uint16_t>(kFirstPort + i)};
}

void SimCluster::Advance(TimeMs span_ms) {
  now_us_ += span_ms * 1000;
  for (const auto& machine : machines_) machine->clock.Advance(span_ms);
}

std::shared_ptr<SimCluster::Connection> SimCluster::Establish(Machine& loop, size_t to,
                                                              uint16_t port) {
  auto connection = std::make_shared<Connection>();
  connection->id = next_id_++;
  const size_t from = loop.index_;
  connection->ends[0].loop = &loop;
  connection->ends[1].loop = &machine(to);
  connection->ends[0].machine = from;
  connection->ends[1].machine = to;
  const std::string here = fmt::format("10.0.0.{}:{}", from + 1, 50'000 + connection->id);
  const std::string there = fmt::format("10.0.0.{}:{}", to + 1, port);
  Stream::Info info;
  info.loopback = from == to || all_loopback;
  for (size_t side = 0; side < 2; ++side) {
    info.peer = side == 0 ? there : here;
    info.local = side == 0 ? here : there;
    connection->ends[side].stream = new SimStream(*this, connection, side, info);
  }
  connections_.push_back(connection);
  ++counts_.connects;
  return connection;
}

size_t SimCluster::Put(Connection& connection, size_t side, std::string_view bytes) {
  Connection::End& peer = connection.ends[1 - side];
  const size_t from = connection.ends[side].machine;
  if (machines_[from]->vanishes) return bytes.size();
  const size_t size = std::min(bytes.size(), buffer_bytes_ - std::min(buffer_bytes_, peer.bytes));
  if (size < bytes.size()) ++counts_.full;
  if (size == 0) return 0;
  const Direction& way = direction(from, peer.machine);
  const auto jitter_us = static_cast<int64_t>(random_.Below(static_cast<uint64_t>(way.delay_us)));
  peer.newest_due_us = std::max(peer.newest_due_us, now_us_ + way.delay_us / 2 + jitter_us);
  if (!peer.deaf && peer.stream == nullptr) {  // the other machine answers with a reset
    Connection::End& own = connection.ends[side];
    if (!own.break_us) own.break_us = now_us_ + 2 * way.delay_us;
    own.loop->WakeAt(*own.break_us);
    return size;
  }
  peer.bytes += size;
  if (!way.blocked) peer.loop->WakeAt(peer.newest_due_us);
  if (!peer.deaf) peer.wire.push_back({std::string(bytes.substr(0, size)), peer.newest_due_us});
  return size;
}

void SimCluster::Close(Connection& connection, size_t side) {
  Connection::End& own = connection.ends[side];
  Connection::End& peer = connection.ends[1 - side];
  own.stream = nullptr;
  if (machines_[own.machine]->vanishes) {
    own.deaf = true;
  } else if (!peer.deaf && !peer.end_us) {
    const int64_t delay_us = direction(own.machine, peer.machine).delay_us;
    peer.end_us = std::max(now_us_ + delay_us, peer.newest_due_us);
    peer.trickles = direction(own.machine, peer.machine).blocked;
    peer.loop->WakeAt(*peer.end_us);
  }
  if (peer.stream == nullptr)
    std::erase_if(connections_, [&](const auto& each) { return each.get() == &connection; });
}

/// Delivers a part of the bytes that are under way to `side`. Then `side` hears that the connection
/// is broken, if `told` is set.
void SimCluster::Tear(Connection& connection, size_t side, bool told) {
  Connection::End& end = connection.ends[side];
  std::string under_way;
  for (const Connection::Piece& piece : end.wire) under_way += piece.bytes;
  end.wire.clear();
  under_way.resize(random_.Below(under_way.size() + 1));
  end.arrived += under_way;
  end.bytes = end.arrived.size();
  end.deaf = true;
  if (told) end.break_us = now_us_;
}

bool SimCluster::CutAny(bool half, bool newest) {
  std::vector<Connection*> whole;
  for (const auto& each : connections_)
    if (each->ends[0].stream != nullptr && each->ends[1].stream != nullptr && !each->ends[0].deaf &&
        !each->ends[1].deaf)
      whole.push_back(each.get());
  if (whole.empty()) return false;
  Connection& connection = *(newest ? whole.back() : whole[random_.Below(whole.size())]);
  const size_t told = random_.Below(2);
  for (size_t side = 0; side < 2; ++side) Tear(connection, side, !half || side == told);
  ++(half ? counts_.halves : counts_.cuts);
  return true;
}

void SimCluster::Heal() {
  for (Direction& each : directions_) each = {};
  for (const auto& each : machines_) each->stopped = each->refuses = false;
}

void SimCluster::Machine::Poll() {
  if (stopped || off) return;
  network_due_us_ = timer_due_us_ = INT64_MAX;
  FireTimers();
  TryConnects();
  Accept();
  for (size_t i = 0, count = streams_.size(); i < count; ++i)
    if (streams_[i] != nullptr) streams_[i]->Poll();
  std::erase(streams_, nullptr);
  if (turn_ && turn_()) WakeAt(0);
  for (const SimTimer* each : timers_)
    timer_due_us_ = std::min(timer_due_us_, each->due_us.value_or(INT64_MAX));
}

bool SimCluster::Machine::IsDue() {
  return network_due_us_ <= cluster_.now_us_ || timer_due_us_ <= NowUs();
}

void SimCluster::Machine::FireTimers() {
  const int64_t now_us = NowUs();
  std::vector<std::pair<int64_t, uint64_t>> due;
  for (const SimTimer* each : timers_)
    if (each->due_us && *each->due_us <= now_us) due.emplace_back(*each->due_us, each->id);
  std::sort(due.begin(), due.end());
  for (const auto& [at_us, id] : due) {
    const auto found = std::find_if(timers_.begin(), timers_.end(),
                                    [id = id](const SimTimer* each) { return each->id == id; });
    if (found == timers_.end() || (*found)->due_us != at_us) continue;
    (*found)->due_us.reset();
    const auto fire = (*found)->fire;  // it may destroy the timer
    fire();
  }
}

SimCluster::Machine::SimListener* SimCluster::Machine::ListenerAt(uint16_t port) const {
  const auto found = std::find_if(listeners_.begin(), listeners_.end(),
                                  [&](const SimListener* each) { return each->port() == port; });
  return found == listeners_.end() ? nullptr : *found;
}

void SimCluster::Machine::TryConnects() {
  const std::vector<SimConnecting*> all = connecting_;
  for (SimConnecting* const each : all) {
    if (std::find(connecting_.begin(), connecting_.end(), each) == connecting_.end()) continue;
    Machine& target = *cluster_.machines_[each->to];
    const bool blocked = cluster_.direction(index_, each->to).blocked ||
                         cluster_.direction(each->to, index_).blocked || target.off;
    if (!blocked) WakeAt(each->due_us);
    if (each->due_us > cluster_.now_us_ || blocked) continue;
    std::erase(connecting_, each);
    const auto done = std::exchange(each->done, nullptr);
    cluster_.Note(index_ * 16 + each->to);
    SimListener* const listener = target.ListenerAt(each->port);
    if (listener == nullptr || target.refuses) {
      ++cluster_.counts_.refused;
      done(Fail(Code::kUnavailable, "connection refused"));
      continue;
    }
    const std::shared_ptr<Connection> made = cluster_.Establish(*this, each->to, each->port);
    listener->waiting.emplace_back(made->ends[1].stream);
    done(StreamPtr(made->ends[0].stream));
  }
}

void SimCluster::Machine::Accept() {
  const std::vector<SimListener*> all = listeners_;
  for (SimListener* const each : all)
    while (std::find(listeners_.begin(), listeners_.end(), each) != listeners_.end() &&
           !each->waiting.empty()) {
      StreamPtr stream = std::move(each->waiting.front());
      each->waiting.pop_front();
      each->accepted(std::move(stream));
    }
}

Result<ListenerPtr> SimCluster::Machine::Listen(const ListenAddress& address,
                                                std::function<void(StreamPtr stream)> accepted) {
  const uint16_t port = address.port == 0 ? AddressOf(index_).port : address.port;
  CHECK(ListenerAt(port) == nullptr);
  listeners_.push_back(new SimListener(*this, port, std::move(accepted)));
  return ListenerPtr(listeners_.back());
}

ConnectingPtr SimCluster::Machine::Connect(const PeerAddress& peer,
                                           std::function<void(Result<StreamPtr>)> done) {
  const auto named = cluster_.names.find(peer.host);
  const Name to = named == cluster_.names.end() ? Name{MachineOf(peer.host)} : named->second;
  CHECK(to.machine < cluster_.size());
  auto* const made = new SimConnecting(*this, to.machine, peer.port, std::move(done));
  made->due_us = cluster_.now_us_ + to.lookup_us + cluster_.direction(index_, made->to).delay_us +
                 cluster_.direction(made->to, index_).delay_us;
  WakeAt(made->due_us);
  connecting_.push_back(made);
  return ConnectingPtr(made);
}

std::unique_ptr<Timer> SimCluster::Machine::MakeTimer(std::function<void()> fire) {
  return std::make_unique<SimTimer>(*this, std::move(fire));
}

}  // namespace cloakroom
