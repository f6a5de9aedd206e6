# frozen_string_literal: true

require "open3"
require_relative "browsing"

# Tests the changes of Rails 8.2 to its private API, by making them in the installed Rails. CableTest has the others.
class NextRailsTest < Minitest::Test
  # The installed Rails still finds its session class under the old name, but the gem does not.
  SITE = <<~'RUBY'
    %w[logger rails action_controller/railtie action_dispatch/middleware/session/abstract_store].each { require _1 }
    unless defined?(ActionDispatch::Http::Session)
      ActionDispatch::Http.const_set(:Session, ActionDispatch::Request::Session)
      ActionDispatch::Request.send(:remove_const, :Session)
      ActionDispatch::Request.define_singleton_method(:const_missing) do |name|
        name == :Session && caller(1, 1).first.include?("actionpack") ? ActionDispatch::Http::Session : super(name)
      end
    end
    ActionDispatch::ExceptionWrapper.rescue_responses.freeze
    require "cloakroom/session"

    page = ->(env) { [200, {}, [(env["rack.session"][:user_id] ||= env["QUERY_STRING"])]] }
    store = ActionDispatch::Session::CloakroomStore.new(page, url: ARGV.first, key: "sid", user: :user_id,
                                                              namespace: "next", same_site: :lax)
    site = Rack::MockRequest.new(ActionDispatch::Cookies.new(store))
    cookie = Array(site.get("/?ana")["set-cookie"]).join[/sid=[^;]*/]
    statuses = %w[Cloakroom::Session::Blocked IOError].map { ActionDispatch::ExceptionWrapper.status_code_for_exception(_1) }
    print site.get("/?bob", "HTTP_COOKIE" => cookie).body, " ", statuses.join(" ")
  RUBY

  def test_store_works_with_the_renamed_session_class_and_frozen_statuses
    output, errors, = Open3.capture3(RbConfig.ruby, "-I", File.expand_path("../lib", __dir__), "-e", SITE,
                                     "unix://#{Server::PATH}")
    assert_equal "ana 409 500", output, errors
  end
end
