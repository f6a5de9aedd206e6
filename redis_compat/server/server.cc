#include "redis_compat/server/server.h"

#include <fmt/format.h>

#include <utility>

#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/migrate/aof_loader.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/wipe_stack.h"
#include "store/env/process_id.h"

namespace cloakroom {
namespace {

constexpr size_t kDigestUnits = 32;        // between two readings of the clock
constexpr int64_t kLoadFirstUs = 100'000;  // of loading before the first client is answered

}  // namespace

Server::Server(const ServerEnv& env, Options&& options, const Registry& registry, Shard& shard,
               Persistence* persistence, Replication* replication, ClusterNode* cluster)
    : env_(env),
      config_(std::move(options.config)),
      config_file_(std::move(options.config_file)),
      executable_(std::move(options.executable)),
      supervisor_(options.supervisor),
      directory_(std::move(options.directory)),
      run_id_(DrawProcessId(env.random)),
      shard_(shard),
      persistence_(persistence),
      replication_(replication),
      cluster_(cluster),
      dispatcher_(registry, shard, *this, env.clock, env.random),
      meter_(env.clock, &dispatcher_.meter().latency_events()),
      turn_(dispatcher_, meter_, env.scheduler, *this, config_.settings(),
            [this](Connection& connection) {
              monitors_.Remove(connection);
              if (connection.client.becomes_replica) peers_.NoteUser(connection.client);
              dump_transfers_.Remove(connection);
              if (connection.route != nullptr) forwarding_->Leave(connection);
              clients_.Destroy(connection);
            }),
      accounts_(*this, registry, [this] { return shard_.steady(); }),
      account_keeper_(accounts_, dispatcher_, config_, directory_, env.disk,
                      [this] {
                        if (replication_ != nullptr) replication_->SetOptions(ReplicationOptions());
                      }),
      clients_(turn_, dispatcher_, config_.settings(), accounts_, replication, env.tls),
      peers_(env.clock, shard, replication, clients_),
      monitors_(turn_),
      pause_(env.scheduler, [this] { turn_.ResumePaused(); }),
      waiting_(env.scheduler, [this] { turn_.ResumePaused(); }),
      housekeeping_timer_(env.scheduler.MakeTimer([this] { Housekeep(); })),
      memory_meter_(env.process, shard, turn_, persistence, replication,
                    [this] { return dump_saves_.BufferBytes() + dump_transfers_.BufferBytes(); }),
      memory_return_(env.clock, env.scheduler, env.process, meter_),
      upkeep_(env.clock, meter_),
      sweeper_(env.clock, env.scheduler, shard, meter_, upkeep_),
      digest_(shard, persistence, [this] { turn_.ResumePaused(); }),
      backups_(env, config_.settings(), directory_, persistence, [this] { turn_.ResumePaused(); }),
      dump_saves_(env, config_.settings(), shard, persistence, [this] { turn_.ResumePaused(); }),
      dump_transfers_(env, config_.settings(), shard, persistence, turn_),
      login_key_(env, shard, dispatcher_, persistence),
      copy_out_(
          env, shard, replication, config_, run_id_, [this] { return StateSource(); },
          [this] { turn_.ResumePaused(); }),
      stop_(env.clock, clients_, persistence, [this] {
        redis_.reset();
        copy_out_.Disconnect();
        if (replication_ != nullptr) replication_->Stop();
      }) {
  metrics_.started_ms = shard_.steady();
  config_.NoteDirectory(directory_);
  ApplyOptions();
  shard_.BeginTurn();
  if (persistence_ != nullptr) WirePersistence();
  if (replication_ != nullptr) WireReplication();
  if (cluster_ != nullptr) WireCluster();
  env_.scheduler.SetTurn([this] { return RunTurn(); });
  housekeeping_timer_->Start(kHousekeepingMs);
}

void Server::WirePersistence() {
  persistence_->SetEvents({.changed = [this] { env_.scheduler.RequestTurn(); },
                           .job_done = [this] { JobEnded(); },
                           .failed = [this](const Error& error) { GiveUp(error); }});
  persistence_->SetCommandImport([this](const FirstState& first) {
    return std::make_unique<AofLoader>(
        *env_.disk, shard_, dispatcher_,
        AofLoader::Options{.path = first.commands,
                           .skip_other_types = first.skip_other_types,
                           .refuse_torn_end = ConfigGet("aof-load-truncated") == "no"});
  });
}

Server::~Server() {
  env_.scheduler.SetTurn({});
  listeners_.clear();
  tls_listeners_.clear();
}

Result<void> Server::Start() {
  TRY_VOID(LowerClientsMax());
  TRY_VOID(account_keeper_.Start(cluster_control_));
  if (accounts_.default_user().IsOpen()) WarnWithoutPassword(settings());
  const Settings& now = settings();
  if (const size_t limit = env_.process.CgroupMemoryBytes(); limit != 0)
    Log(LogLevel::kNotice, "The control group limits memory to {} bytes; maxmemory is {}", limit,
        now.memory_bytes_max == 0 ? "not set" : fmt::format("{} bytes", now.memory_bytes_max));
  TRY_VOID(Listen());
  if (persistence_ != nullptr && !persistence_->started()) {
    TRY_VOID(persistence_->Open());
    const int64_t began_us = env_.clock.MonotonicUs();
    while (persistence_->loading() && !persistence_->waits_for_clock() &&
           env_.clock.MonotonicUs() - began_us < kLoadFirstUs)
      TRY_VOID(persistence_->Load());
    if (persistence_->loading()) {
      Log(LogLevel::kNotice, "Loading goes on; until it is done, clients are answered LOADING");
      env_.scheduler.RequestTurn();
      return {};
    }
  }
  return BeginServing();
}

std::function<void(StreamPtr)> Server::Acceptor(PortSpeech speech, bool cluster_aware) {
  return [this, speech, cluster_aware](StreamPtr stream) {
    meter_.Wake();
    clients_.Accept(std::move(stream), speech, cluster_aware);
  };
}

Result<void> Server::Listen() {
  const Settings& now = settings();
  TRY(listeners_, OpenListeners(env_.network, now, Acceptor(PortSpeech::kClear, false)));
  TRY(tls_listeners_, ListenAtTlsPort(now));
  if (listeners_.empty() && tls_listeners_.empty())
    return Fail(Code::kInvalid, "Configured to not listen anywhere, exiting.");
  if (cluster_ == nullptr || ClusterClientPortOf(now) == 0) return {};
  return ListenAt(env_.network, now, ClusterClientPortOf(now), PortSpeech::kAsOthers,
                  Acceptor(PortSpeech::kAsOthers, true), listeners_);
}

Result<std::vector<ListenerPtr>> Server::ListenAtTlsPort(const Settings& settings) {
  std::vector<ListenerPtr> listeners;
  if (settings.tls.port == 0) return listeners;
  CHECK(env_.tls != nullptr);
  TRY_VOID(ListenAt(env_.network, settings, settings.tls.port, PortSpeech::kTls,
                    Acceptor(PortSpeech::kTls, false), listeners));
  return listeners;
}

/// Called when the state is loaded.
Result<void> Server::BeginServing() {
  shard_.BeginTurn();
  if (std::exchange(serves_, true)) return cluster_->Reloaded();
  login_key_.EnsureKey();
  dump_saves_.NoteImages();
  if (cluster_ != nullptr)
    TRY_VOID(cluster_->Begin(shard_, *replication_,
                             persistence_->log_counts() && !persistence_->state_given()));
  else if (replication_ != nullptr)
    TRY_VOID(replication_->Start(settings().replica_of));
  else
    shard_.clock().Lead();
  shard_.EndTurn();  // the log reserves space for what is to come
  copy_out_.Resume();
  if (ready_) ready_();
  return {};
}

/// Loads a part of the state. Returns whether the next turn should begin at once.
bool Server::LoadSlice() {
  const Result<bool> more = persistence_->Load();
  if (!more) {
    GiveUp(more.error());
    return false;
  }
  if (*more) return !persistence_->waits_for_clock();
  if (const Result<void> begun = BeginServing(); !begun) GiveUp(begun.error());
  return true;
}

/// Called when an image or a backup has ended.
void Server::JobEnded() {
  backups_.JobEnded();
  dump_saves_.JobEnded();
  turn_.ResumePaused();
  sweeper_.SweepSoon();  // some entries were only kept for the image
  login_key_.EnsureKey();
}

/// Stops serving, because the state cannot be loaded or kept.
void Server::GiveUp(const Error& error) {
  if (std::exchange(has_failed_, true)) return;
  turn_.StopExecuting();
  if (failed_) failed_(error);
}

bool Server::RunTurn() {
  if (has_failed_) return false;
  if (dispatcher_.busy()) [[unlikely]]
    return RunBusyTurn();
  const bool pauses = cluster_ != nullptr && !cluster_->BeginTurn();
  turn_.SetPauses(pauses);
  if (forwarding_ != nullptr) forwarding_->BeginTurn();
  // A primary that hands over has answered for a moment longer than it has executed.
  if (cluster_ != nullptr && !forwarding_->is_here()) turn_.replies().CloseUnanswered();
  if (shard_.following() && replication_ != nullptr) NoteLag();
  bool more = turn_.Run();
  if (pauses) [[unlikely]]
    return false;  // the cluster asks for the next turn
  if (forwarding_ != nullptr && forwarding_->EndTurn()) more = true;
  if (dispatcher_.busy()) [[unlikely]]
    return true;  // what follows may change something
  if (persistence_ != nullptr && persistence_->loading()) {
    if (!stop_.began() && LoadSlice()) more = true;
  } else if (stop_.stage() != GracefulShutdown::Stage::kEndingLog) {
    if (RunUpkeep()) more = true;
  }
  if (turn_.replies().pushed_late()) more = true;
  if (stop_.began()) [[unlikely]] {
    stop_.Advance();
    more = false;
  }
  meter_.TurnEnded(turn_.executed(), more);
  return more;
}

/// Does what follows the clients' commands in a turn. It may add to the log. Returns whether there
/// is more to do at once.
bool Server::RunUpkeep() {
  const bool served = turn_.executed() > 0;
  Sweep(served);
  bool more = sweeper_.more();
  if (persistence_ != nullptr && upkeep_.Run(served, [this] { return persistence_->Step(); }))
    more = true;
  if (!digest_.idle() && upkeep_.Run(served, [this] { return digest_.Step(kDigestUnits); }))
    more = true;
  if (!dump_saves_.idle() && upkeep_.Run(served, [this] { return dump_saves_.Step(); }))
    more = true;
  if (!dump_transfers_.idle() && upkeep_.Run(served, [this] { return dump_transfers_.Step(); }))
    more = true;
  const int64_t now_us = env_.clock.MonotonicUs();
  if (cluster_ != nullptr &&
      cluster_->EndTurn(upkeep_.LimitUs(now_us, served, 2), turn_.executed()))
    more = true;
  shard_.EndTurn();  // what came before may have logged something
  if (replication_ != nullptr && StepReplication()) more = true;
  if (copy_out_.Step()) more = true;
  return more;
}

/// Sweeps, unless nothing may change: while clients are paused, and during a full sync, when the
/// state is incomplete.
void Server::Sweep(bool served) {
  if (shard_.loading() || paused() != PauseMode::kOff) [[unlikely]]
    sweeper_.Skip();
  else
    sweeper_.Run(served);
}

/// Runs a turn while a slow script is under way. Nothing happens then but the script and refusals.
/// Returns whether to go on at once.
bool Server::RunBusyTurn() {
  if (stop_.began()) {  // by SHUTDOWN NOSAVE
    shard_.AbandonRecord();
    stop_.Advance();
    return false;
  }
  if (cluster_ != nullptr) cluster_->BeginBusyTurn();
  turn_.RunBusy();
  if (forwarding_ != nullptr) static_cast<void>(forwarding_->EndTurn());
  if (!dispatcher_.busy() && std::exchange(stops_after_script_, false)) SaveAndStop();
  return true;
}

void Server::Housekeep() {
  meter_.Wake();
  housekeeping_timer_->StartRound(kHousekeepingMs);
  if (dispatcher_.busy()) return;  // no time passes on the shard until the script has ended
  const int64_t now_us = env_.clock.MonotonicUs();
  rates_.requests.Sample(dispatcher_.meter().counters().commands, now_us);
  rates_.input.Sample(turn_.counters().net_input_bytes, now_us);
  rates_.output.Sample(turn_.counters().net_output_bytes, now_us);
  shard_.BeginTurn();
  turn_.replies().pool().DropUnused();
  memory_meter_.Measure();
  shard_.keys().MarkStablePages();
  if (persistence_ != nullptr && !stop_.began()) persistence_->Housekeep();
  if (replication_ != nullptr) {
    replication_->Housekeep();
    CountReplicas();
  }
  clients_.Housekeep();
  account_keeper_.FollowCluster();
  failed_logins_.LogSummary(now_us);
  WipeStack();  // commands have left copies of passwords there
  memory_return_.Begin(sweeper_.more());
  stop_.Advance();
  meter_.AddUpkeep(now_us, env_.clock.MonotonicUs());
  env_.scheduler.RequestTurn();  // for the sweep, and to destroy the clients that were closed
}

void Server::Stop() {
  if (stop_.began()) return;
  Log(LogLevel::kNotice, "Stopping: sending the last replies");
  listeners_.clear();
  tls_listeners_.clear();
  turn_.StopExecuting();
  clients_.EndForwarded();
  stop_.Begin(int64_t{settings().shutdown_timeout_s} * 1'000'000);
  env_.scheduler.RequestTurn();
}

void Server::SaveAndStop() {
  if (dispatcher_.busy()) {
    stops_after_script_ = true;
    return;
  }
  if (cluster_ != nullptr && cluster_->LeaveBeforeStop([this] { SaveAndStop(); })) return;
  if (const auto begun = Shutdown(ShutdownSave::kAsConfigured, false); !begun)
    Log(LogLevel::kWarning, "{}: going on", begun.error().message);
}

}  // namespace cloakroom
