# frozen_string_literal: true

require_relative "browsing"
require_relative "address_cases"
require_relative "auth_age_cases"
require_relative "by_id_cases"
require_relative "data_cases"
require_relative "duplicate_login_cases"
require_relative "fault_cases"
require_relative "grace_cases"
require_relative "history_cases"
require_relative "id_cases"
require_relative "impersonation_cases"
require_relative "impersonator_option_cases"
require_relative "late_cases"
require_relative "lifetime_cases"
require_relative "login_cases"
require_relative "logout_cases"
require_relative "migration_cases"
require_relative "nesting_cases"
require_relative "ordinary_cases"
require_relative "passive_cases"
require_relative "read_cases"
require_relative "response_cases"
require_relative "scope_cases"
require_relative "switch_cases"
require_relative "update_cases"
require_relative "update_race_cases"
require_relative "user_cases"
require_relative "account_test"
require_relative "devise_test"
require_relative "devise_history_test"
require_relative "devise_impersonation_test"
require_relative "devise_passive_test"
require_relative "cable_test"
require_relative "next_rails_test"
require_relative "password_test"
require_relative "remember_test"
require_relative "remember_owner_test"
require_relative "shared_cookie_test"

CASES = [AddressCases, AuthAgeCases, ByIdCases, DataCases, DuplicateLoginCases, FaultCases, GraceCases,
         HistoryCases, IdCases, ImpersonationCases, ImpersonatorOptionCases, LateCases, LifetimeCases, LoginCases,
         LogoutCases, MigrationCases, NestingCases, OrdinaryCases, PassiveCases, ReadCases, ResponseCases, ScopeCases,
         SwitchCases, UpdateCases, UpdateRaceCases, UserCases].freeze

# Runs the shared cases against the Rack store.
class RackTest < Minitest::Test
  include(*CASES)

  def test_rack_environment_passes_lint_and_can_be_merged
    page = Rack::Lint.new(->(env) { [200, {}, [{}.merge(env).fetch("cloakroom").devices.inspect]] })
    assert_equal "[]", Rack::MockRequest.new(store(page)).get("/").body
  end

  def test_session_options_support_hash_methods
    @options[:expire_after] = 9000
    visit { |session| session.options[:expire_after] = (session[USER] = 7) && 300 }
    visit { |session| session.options.merge!(expire_after: 9000) }
    assert_in_delta 9000, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
    visit { |session, _, _, env| env["rack.session.options"] = session.options.merge(renew: true) }
    refute_nil @sent
  end

  def test_refused_login_gives_403_unless_outer_middleware_rescues_it
    @client.call("SESSION.BLOCK", @client.namespace, "ana")
    options = @options.merge(user: :user_id)
    login = ->(env) { (env["rack.session"][:user_id] = "ana") && [302, { "location" => "/" }, []] }
    built = Rack::Builder.app do
      use Rescuing
      use Rack::Session::Cloakroom, options
      run login
    end
    bare = Rack::Session::Cloakroom.new(login, options)
    statuses = [[bare, "/"], [built, "/"], [built, "/own"]].map { |app, at| Rack::MockRequest.new(app).get(at).status }
    assert_equal [403, 403, 418], statuses
  end

  Rescuing = Struct.new(:app) do
    def call(env)
      app.call(env)
    rescue Cloakroom::Session::Blocked
      env["PATH_INFO"] == "/own" ? [418, {}, []] : raise
    end
  end

  def middleware(app) = Rack::Session::Cloakroom.new(app, @options)

  # Lets the errors of refused logins through.
  def store(app) = middleware(app).method(:context)

  def request_for(env) = Rack::Request.new(env)

  def resume(session, id) = session.id = id
end

# Runs the shared cases against the Rails store, which has its own session class.
class RailsTest < Minitest::Test
  include(*CASES)

  def test_commit_session_works_for_a_request_that_bypassed_the_middleware
    request = request_for(Rack::MockRequest.env_for("/", "HTTP_COOKIE" => "sid=#{fill_cart}"))
    store = middleware(nil)
    store.class::SessionHash.superclass.create(store, request, {})[:cart] += 1
    store.commit_session(request, ActionDispatch::Response.new)
    assert_equal({ "cart" => 2 }, data)
  end

  # Fails as Marshal does for a class that no longer exists.
  module MissingClass
    def self.dump(value) = value
    def self.load(_bytes) = raise(ArgumentError, "undefined class/module Absent")
  end

  def test_value_of_a_missing_class_raises_the_error_of_rails
    @options[:serializer] = MissingClass
    visit { |session| session[:odd] = "text" }
    assert_raises(ActionDispatch::Session::SessionRestoreError) { visit { |session| session[:odd] } }
  end

  def test_a_removed_name_in_rescue_responses_names_its_successor
    statuses = { "Cloakroom::Session::LimitReached" => :too_many_requests }
    ActionDispatch::ExceptionWrapper.stub(:rescue_responses, statuses) do
      assert_match(/SessionLimit/, assert_raises(ArgumentError) { middleware(nil) }.message)
    end
  end

  def test_misspelled_option_stops_the_start
    correct = @options.merge(secure: true, secrets: [], expires: nil)
    { takeover: :take_over, namspace: :namespace, expires_after: :expire_after }.each do |wrong, meant|
      @options = correct.merge(wrong => 1)
      assert_match(/:#{wrong}: write :#{meant}/, assert_raises(ArgumentError) { middleware(nil) }.message)
    end
  end

  def middleware(app) = ActionDispatch::Session::CloakroomStore.new(app, @options)

  def store(app) = ActionDispatch::Cookies.new(middleware(app))

  def request_for(env) = ActionDispatch::Request.new(env)

  def resume(session, id) = session.options[:id] = id
end
