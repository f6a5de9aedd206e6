# frozen_string_literal: true

require_relative "browsing"
require_relative "data_cases"
require_relative "fault_cases"
require_relative "id_cases"
require_relative "late_cases"
require_relative "login_cases"
require_relative "logout_cases"
require_relative "scope_cases"
require_relative "devise_test"
require_relative "cable_test"

# The store of Rack.
class RackTest < Minitest::Test
  include LoginCases
  include LogoutCases
  include ScopeCases
  include DataCases
  include IdCases
  include LateCases
  include FaultCases

  def test_the_environment_passes_lint_and_can_be_merged
    page = Rack::Lint.new(->(env) { [200, {}, [{}.merge(env).fetch("cloakroom").devices.inspect]] })
    assert_equal "[]", Rack::MockRequest.new(store(page)).get("/").body
  end

  def store(app) = Rack::Session::Cloakroom.new(app, @options)
end

# The store of Rails, whose session is another class.
class RailsTest < Minitest::Test
  include LoginCases
  include LogoutCases
  include ScopeCases
  include DataCases
  include IdCases
  include LateCases
  include FaultCases

  def store(app) = ActionDispatch::Cookies.new(ActionDispatch::Session::CloakroomStore.new(app, @options))
end
