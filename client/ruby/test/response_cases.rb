# frozen_string_literal: true

require "yaml"

# Tests what the store leaves in the response and in the environment, and what error pages can do.
module ResponseCases
  include Browsing

  PUBLIC = { "cache-control" => "public, s-maxage=60, max-age=9", "cdn-cache-control" => "max-age=60" }.freeze

  def respond(headers, status = 200)
    page = ->(env) { yield(env["rack.session"]).then { [status, headers.dup, []] } }
    Rack::MockRequest.new(store(page)).get("/", "HTTP_COOKIE" => "sid=#{@cookie}").headers
  end

  def test_cache_control_is_private_when_the_cookie_is_set
    { nil => "max-age=0, private, must-revalidate", "max-age=9" => "max-age=9, private", "no-store" => "no-store",
      'private="a, b", no-cache' => "no-cache, private", "private, max-age=9" => "private, max-age=9" }
      .each do |given, sent|
      assert_equal sent, respond({ "cache-control" => given }.compact) { |session| session[:a] = 1 }["cache-control"]
    end
  end

  def test_public_response_becomes_private_only_when_it_extends_the_cookie
    @options[:expire_after] = 20_000
    log_in
    headers = later(1100) { Array.new(2) { respond(PUBLIC) { nil } } }
    assert_equal([[true, "max-age=9, private", nil], [false, *PUBLIC.values]],
                 headers.map { |each| [each.key?("set-cookie"), each[PUBLIC.keys[0]], each[PUBLIC.keys[1]]] })
  end

  def error_page_session = nil.then { |kept| respond({}, 404) { |session| kept = session } && kept }

  def test_error_page_keeps_changes_in_memory_if_they_need_a_cookie
    session = error_page_session
    session[:locale] = "en"
    session[USER] = session.options[:renew] = session.options[:expire_after] = 7
    assert_equal [{ "locale" => "en", USER => 7 }, []], [session.to_hash, handles]
  end

  def test_error_page_saves_changes_that_need_no_cookie
    log_in
    session = error_page_session
    session[:locale] = "en"
    assert_equal "en", data["locale"]
    revoke
    assert_equal "pt", session[:locale] = "pt"
  end

  def test_error_page_of_an_outer_middleware_can_write_without_raising
    session, env = visit { |each, _, _, its| [each, its] }
    env["action_dispatch.exception"] = IOError.new
    assert_equal 1, session[:cart] = 1
  end

  def test_serialized_rack_environment_contains_no_session_secrets
    log_in("card" => "secret")
    visit do |session, _, _, env|
      session[:card]
      values = env.values_at("cloakroom", "rack.session.options").select { _1.is_a?(String) || _1.is_a?(Hash) }
      refute_match(/secret|Cloakroom|#{@cookie}/, values.to_yaml)
      assert_equal values, Marshal.load(Marshal.dump(values))
    end
  end

  def test_queued_job_may_name_the_request_api_visit
    queued = "\x04\bU:\x1ECloakroom::Session::VisitI\"\x0Ecloakroom\x06:\x06ET"
    api = Marshal.load(queued) # rubocop:disable Security/MarshalLoad
    assert_equal [Cloakroom::Session::RequestApi, "cloakroom"], [api.class, api]
  end
end
