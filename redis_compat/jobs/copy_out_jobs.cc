#include "redis_compat/jobs/copy_out_jobs.h"

#include <fmt/format.h>

#include <utility>

#include "redis_compat/config/tls_settings.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "redis_compat/resp/redis_url.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

/// Whether a full sync from Redis may soon replace this server's data.
bool IsUnsettled(CopyOutJobs::Source source) {
  return source == CopyOutJobs::Source::kNotKnown || source == CopyOutJobs::Source::kRedisAway;
}

StateFile CopyTargetFile(const Settings& settings) {
  return {.path = settings.persistence.directory + "/copy-out.target", .magic = "CLOAKOUT"};
}

std::string CopyTargetSetting(const TopologyShard& shard) {
  return fmt::format("copy-out:{}", shard.id);
}

}  // namespace

CopyOutJobs::CopyOutJobs(const ServerEnv& env, Shard& shard, const Replication* replication,
                         Config& config, std::string run_id, Waiters& waiters,
                         std::function<Source()> source)
    : env_(env),
      shard_(shard),
      replication_(replication),
      config_(config),
      run_id_(std::move(run_id)),
      waiters_(waiters),
      source_(std::move(source)) {}

void CopyOutJobs::Resume() {
  if (env_.disk != nullptr && !config_.settings().cluster.enabled)
    if (const auto kept = CopyTargetFile(config_.settings()).Load(*env_.disk))
      recorded_ = kept->value_or("");
  resumes_ = true;
  ResumeIfKnown();
}

void CopyOutJobs::ResumeIfKnown() {
  const std::string url = config_.settings().copy_out;
  if (!url.empty() && IsUnsettled(source_())) return;
  resumes_ = false;
  if (url.empty()) return;
  const Result<uint64_t> begun = BeginJob(url, {.replace = false, .resumes = true});
  if (begun) return;
  Log(LogLevel::kWarning, "Cannot start copy-out: {}", begun.error().message);
  config_.RecordCopyOut("");
}

Result<uint64_t> CopyOutJobs::BeginJob(std::string_view url, Mode mode) {
  if (source_() == Source::kCloakroom)
    return Fail(Code::kInvalid, "a replica cannot copy out: run COPYOUT on its primary");
  if (IsUnsettled(source_()))
    return Fail(Code::kInvalid,
                "a replica cannot copy out unless it follows a Redis, and its link is up");
  if (const CopyStatus now = status(); now.active())
    return Fail(Code::kInvalid, "copying out to {} is in progress; COPYOUT STOP ends it",
                now.target);
  TRY(RedisUrl to, ParseRedisUrl(url));
  TRY_VOID(CheckCopyOutTls(config_.settings(), to.tls));
  Network* network = &env_.network;
  if (to.tls) {
    if (env_.tls == nullptr)
      return Fail(Code::kUnavailable, "this server cannot open outgoing connections");
    TRY(network, env_.tls->ForCopyOut());
  }
  CopierLink::Options options{
      .target = std::move(to.address), .copier = {}, .job = ++jobs_, .resumes = mode.resumes};
  RedisCopier::Options& copier = options.copier;
  copier.user = std::move(to.user);
  copier.password = std::move(to.password);
  copier.first_db = to.db;
  copier.replace = mode.replace;
  // Also accept a target that was written by an earlier run of this server, or by a previous
  // primary of the same data.
  if (replication_ != nullptr)
    for (const Lineage::Step& step : replication_->lineage().steps())
      copier.owners.push_back(HistoryText(step.history));
  if (copier.owners.empty()) copier.owners.push_back(run_id_);
  copier.run = fmt::format("{}-{}", run_id_, options.job);
  copier.self = run_id_;
  copier.timeout_ms = TimeMs{config_.settings().replication_timeout_s} * 1000;
  env_.random.Fill(&copier.hash_seed, sizeof copier.hash_seed);
  stops_ = false;
  copier_.reset();  // the keyspace reports its changes to one copier at a time
  copier_ = std::make_unique<CopierLink>(env_.clock, env_.scheduler, *network, shard_.keys(),
                                         std::move(options), [this] {
                                           if (!status().active()) config_.RecordCopyOut("");
                                           RecordIfCopying();
                                           waiters_.Wake(await::Event::kCopyChanged);
                                         });
  config_.RecordCopyOut(url);
  has_all_ = source_() != Source::kOneShard;
  if (!has_all_) Log(LogLevel::kWarning, "Copy-out includes only the slots of this node's shard");
  return jobs_;
}

void CopyOutJobs::Stop(bool now) {
  stops_ = true;
  Record("");
  if (std::exchange(resumes_, false)) config_.RecordCopyOut("");
  if (copier_ == nullptr) return;
  if (now)
    copier_->Abort("stopped on request");
  else
    copier_->Finish();
}

bool CopyOutJobs::Step() {
  if (resumes_) ResumeIfKnown();
  if (copier_ == nullptr) return false;
  if (const Source source = source_(); source == Source::kNotKnown || source == Source::kCloakroom)
    copier_->Abort("this server has become a replica");
  // Abort when the cluster gains a shard, because the target would lose the keys that migrate
  // there.
  if (has_all_ && source_() == Source::kOneShard)
    copier_->Abort("the cluster has gained a second shard, so this node will not have all data");
  if (shard_.loading()) return false;  // leave the target unchanged until loading has finished
  return copier_->Iterate(shard_.now(), shard_.wall_offset_ms());
}

CopyStatus CopyOutJobs::status() const {
  using enum CopyStatus::State;
  CopyStatus status;
  if (copier_ != nullptr) {
    status = copier_->status();
  } else if (resumes_) {
    status.state = kPaused;
    status.error = "this server does not have the data of its primary yet";
  }
  // Report "connecting" until the target is recorded, so that COPYOUT START replies only once a
  // failover can no longer end the copy unnoticed.
  if (unrecorded_ && (status.state == kCopying || status.state == kFollowing))
    status.state = kConnecting;
  status.is_abandoned = is_primary_ && !status.active() && !unrecorded_.value_or(recorded_).empty();
  return status;
}

void CopyOutJobs::Warn(std::vector<ServerWarning>& warnings) const {
  const CopyStatus now = status();
  if (now.is_abandoned)
    warnings.push_back(
        {"copyout",
         fmt::format("The copy-out to {} has ended, so that copy is stale",
                     unrecorded_.value_or(recorded_)),
         "Run copy-out --replace on the primary to copy again, or copy-out --stop on this server"});
  else if (now.state == CopyStatus::State::kPaused && copier_ != nullptr)
    warnings.push_back({"copyout", fmt::format("The copy-out to {} is interrupted", now.target),
                        "Fix the error that copy-out --status shows"});
}

void CopyOutJobs::RecordIfCopying() {
  using enum CopyStatus::State;
  if (copier_ == nullptr || stops_) return;
  const CopyStatus now = copier_->status();
  if (now.active() && now.state != kConnecting) Record(now.target);
}

void CopyOutJobs::Record(const std::string& target) {
  if (target == unrecorded_.value_or(recorded_)) return;
  if (is_shared_) {
    unrecorded_ = target;
    return;
  }
  recorded_ = target;
  if (env_.disk == nullptr || config_.settings().cluster.enabled) return;
  if (const auto saved = CopyTargetFile(config_.settings()).SaveNow(*env_.disk, target); !saved)
    Log(LogLevel::kWarning, "Cannot record the target of copy-out: {}", saved.error().message);
}

void CopyOutJobs::Learn(const Topology& topology, NodeId self) {
  const TopologyShard* const shard = topology.ShardWith(self);
  is_shared_ = shard != nullptr && !InjectBug(Bug::kForgetsCopyOut);
  is_primary_ = shard != nullptr && (!is_shared_ || shard->primary == self);
  if (is_shared_) {
    const auto setting = topology.settings.find(CopyTargetSetting(*shard));
    recorded_ = setting == topology.settings.end() ? "" : setting->second;
  }
  if (unrecorded_ && (!is_shared_ || unrecorded_ == recorded_)) {
    recorded_ = *std::exchange(unrecorded_, std::nullopt);
    waiters_.Wake(await::Event::kCopyChanged);
  }
  RecordIfCopying();
}

bool CopyOutJobs::Change(Topology& next, NodeId self) const {
  const TopologyShard* const shard = unrecorded_ ? next.ShardWith(self) : nullptr;
  if (shard == nullptr) return false;
  const std::string name = CopyTargetSetting(*shard);
  if (unrecorded_->empty()) return next.settings.erase(name) > 0;
  return std::exchange(next.settings[name], *unrecorded_) != *unrecorded_;
}

}  // namespace cloakroom
