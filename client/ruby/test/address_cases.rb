# frozen_string_literal: true

require "openssl"

# Tests the option record_addresses, and the addresses in device lists.
module AddressCases
  include Browsing

  # Makes later requests appear to come from +address+, through a proxy.
  def move_to(address, more = {}) = @env = { "REMOTE_ADDR" => "127.0.0.1", "HTTP_X_FORWARDED_FOR" => address, **more }

  def addresses = @client.devices(7).first.addresses.map(&:address)

  def log_in_and_move(**options)
    @options.update(options)
    move_to("192.0.2.1")
    log_in
    move_to("2001:db8::2")
  end

  def base64url(bytes) = [bytes].pack("m0").tr("+/", "-_").delete("=")

  # Binds the session to a device key, as a browser would through a store that supports binding.
  def bind(key = OpenSSL::PKey::RSA.new(2048))
    _, id, _, challenge = @client.call("SESSION.BIND", @cookie).to_a.flatten
    header = { typ: "dbsc+jwt", alg: "RS256", jwk: { kty: "RSA", e: "AQAB", n: base64url(key.n.to_s(2)) } }
    text = [header, { jti: challenge }].map { |part| base64url(JSON.generate(part)) }.join(".")
    @client.call("SESSION.PROVE", @client.namespace, id, "PROOF", "#{text}.#{base64url(key.sign("SHA256", text))}")
  end

  def test_addresses_are_not_recorded_by_default
    log_in_and_move
    assert_equal([false, []], visit { |_, cloakroom| cloakroom.devices.first.to_h.values_at(:bound, :addresses) })
    assert_raises(ArgumentError) { log_in_and_move(record_addresses: "no") }
  end

  def test_addresses_and_binding_appear_in_device_list_and_history
    policy("history", 600)
    log_in_and_move(record_addresses: true)
    bind
    device = visit { |_, cloakroom| cloakroom.devices.first }
    assert_equal [true, %w[2001:db8::2 192.0.2.1]], [device.bound, addresses]
    assert_in_delta device.created, device.addresses.last.seen, 1
    revoke
    [@client.why_ended(@cookie), *@client.ended_devices(7)].each do |ending|
      assert_equal [true, device.addresses], [ending.bound, ending.addresses]
    end
  end

  def test_addresses_are_recorded_for_websocket_handshakes_but_not_for_lookups_by_session_id
    log_in_and_move(record_addresses: true)
    middleware(nil).find_session(request_for(Rack::MockRequest.env_for("/", @env)), @cookie)
    assert_empty addresses
    move_to("192.0.2.3", "HTTP_UPGRADE" => "websocket")
    data
    assert_equal %w[192.0.2.3 192.0.2.1], addresses
  end

  def test_addresses_follow_the_option_meta_which_may_read_the_session
    log_in_and_move(record_addresses: true, meta: ->(request) { { "ip" => request.session[:ip] } })
    visit { |session| session[:ip] = "192.0.2.9" }
    assert_equal ["192.0.2.9"] * 2, [data["ip"], *addresses]
  end
end
