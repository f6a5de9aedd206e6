#include "redis_compat/jobs/copy_out_jobs.h"

#include <fmt/format.h>

#include <utility>

#include "redis_compat/clients/server_tls.h"
#include "redis_compat/config/tls_settings.h"
#include "redis_compat/migrate/redis_url.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

/// Whether the state may soon be replaced by that of a Redis.
bool IsUnsettled(CopyOutJobs::Source source) {
  return source == CopyOutJobs::Source::kNotKnown || source == CopyOutJobs::Source::kRedisAway;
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

void CopyOutJobs::ResumeIfKnown() {
  const std::string url = config_.settings().copy_out;
  if (!url.empty() && IsUnsettled(source_())) return;
  resumes_ = false;
  if (url.empty()) return;
  const Result<uint64_t> begun = BeginJob(url, {.replace = false, .resumes = true});
  if (begun) return;
  Log(LogLevel::kWarning, "Cannot copy out: {}", begun.error().message);
  config_.NoteCopyOut("");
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
  // A copy that an earlier process made, or another primary of this state, is ours as well.
  if (replication_ != nullptr)
    for (const Lineage::Step& step : replication_->lineage().steps())
      copier.owners.push_back(HistoryText(step.history));
  if (copier.owners.empty()) copier.owners.push_back(run_id_);
  copier.run = fmt::format("{}-{}", run_id_, options.job);
  copier.self = run_id_;
  copier.timeout_ms = TimeMs{config_.settings().replication_timeout_s} * 1000;
  env_.random.Fill(&copier.hash_seed, sizeof copier.hash_seed);
  copier_.reset();  // the keyspace reports its changes to one copier at a time
  copier_ = std::make_unique<CopierLink>(env_.clock, env_.scheduler, *network, shard_.keys(),
                                         std::move(options), [this] {
                                           if (!status().active()) config_.NoteCopyOut("");
                                           waiters_.Wake(await::Event::kCopyChanged);
                                         });
  config_.NoteCopyOut(url);
  has_all_ = source_() != Source::kOneShard;
  if (!has_all_) Log(LogLevel::kWarning, "Only the slots of this node's shard are copied out");
  return jobs_;
}

void CopyOutJobs::Stop(bool now) {
  if (std::exchange(resumes_, false)) config_.NoteCopyOut("");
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
  // Otherwise the copy would lose the keys that move to the other shard.
  if (has_all_ && source_() == Source::kOneShard)
    copier_->Abort("the cluster has gained a second shard, so this node will not have all data");
  if (shard_.loading()) return false;  // the copy stays as it is until the state is whole again
  return copier_->Turn(shard_.now(), shard_.wall_offset_ms());
}

CopyStatus CopyOutJobs::status() const {
  if (copier_ != nullptr) return copier_->status();
  CopyStatus status;
  if (!resumes_) return status;
  status.state = CopyStatus::State::kPaused;
  status.error = "this server does not have the data of its primary yet";
  return status;
}

}  // namespace cloakroom
