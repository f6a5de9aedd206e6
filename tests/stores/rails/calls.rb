# frozen_string_literal: true

require "json"

# Makes the calls that api.py draws, with a request of Rack or of Rails. A name that is not defined here is a method
# of the session object.
class Calls
  class Failure < StandardError; end

  # Answers a Failure outside of the session's middleware, with the results of the calls.
  ErrorPage = Struct.new(:app) do
    def call(env)
      app.call(env)
    rescue Failure => e
      [500, { "content-type" => "application/json" }, [e.message]]
    end
  end

  def initialize(request)
    @request = request
  end

  def run
    results = JSON.parse(@request.params["calls"]).map do |name, *arguments|
      JSON.parse(JSON.generate([(Calls.method_defined?(name, false) ? self : session).public_send(name,
                                                                                                  *arguments)]))[0]
    rescue KeyError, TypeError => e
      e.class.name
    end
    @failing ? raise(Failure, JSON.generate(results)) : results
  end

  def crash = @failing = true

  def id = "<id>#{session.id}</id>"

  def session_id = "<id>#{session["session_id"]}</id>"

  def keys = session.keys.sort

  def values = session.values.map(&:to_json).sort

  def each = session.enum_for(:each).to_h

  def symbol(key) = session[key.to_sym]

  def push(key, value) = (session[key] << value if session[key].is_a?(Array))

  def option(name, value) = @request.session_options[name.to_sym] = value

  def destroy = session.destroy.then { nil }

  # How applications without Warden get a new id.
  def regenerate = session.to_hash.then { |kept| destroy || session.update(kept) }

  def login(user, scope, store) = warden.set_user(user, scope: scope.to_sym, store: store)

  def logout(*scopes) = warden.logout(*scopes.map(&:to_sym)).then { nil }

  def user(scope) = warden.user(scope.to_sym)

  def note(scope, value) = (warden.session(scope.to_sym)["note"] = value if user(scope))

  def reset_session = @request.reset_session.then { nil }

  def flash(value) = @request.flash[:notice] = value

  def flashes = @request.flash.to_hash

  private

  def session = @request.session

  def warden = @request.env["warden"]
end
