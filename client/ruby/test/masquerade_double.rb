# frozen_string_literal: true

# Stands in for devise_masquerade 2.1, which Debian lacks. It makes the gem's calls to Devise and to the session, in
# the gem's order.
module DeviseMasquerade
  class << self
    # Where the employee is kept, :session or :cache, and whether Warden's callbacks are bypassed.
    attr_accessor :storage, :bypass
  end

  module Controllers
    # The gem's two actions, as methods of any controller.
    module Helpers
      PREFIX = "devise_masquerade_"
      GUID = "#{PREFIX}masquerading_resource_guid".freeze
      CACHE = ActiveSupport::Cache::MemoryStore.new

      def begin_masquerade(customer, scope = :user)
        employee = warden.authenticate!(scope: scope)
        session["#{PREFIX}masquerading_resource_class"] = employee.class.name
        session["#{PREFIX}masqueraded_resource_class"] = customer.class.name
        session[GUID] = SecureRandom.uuid
        keep_employee(way_back_key(customer), employee)
        sign_out(employee)
        masquerade_sign_in(customer)
      end

      def end_masquerade
        customer = current_user
        return unless customer && session[key = way_back_key(customer)]

        employee = session["#{PREFIX}masquerading_resource_class"].constantize.find(CACHE.read(key) || session[key])
        sign_out(customer)
        sign_in(employee)
        session.keys.grep(/\A#{PREFIX}/o).each { |name| session.delete(name) }
      end

      private

      def way_back_key(customer) = "#{PREFIX}user_#{customer.id}_#{session[GUID]}"

      def keep_employee(key, employee)
        is_cached = DeviseMasquerade.storage == :cache
        CACHE.write(key, employee.id) if is_cached
        session[key] = is_cached || employee.id
      end

      def masquerade_sign_in(customer) = DeviseMasquerade.bypass ? bypass_sign_in(customer) : sign_in(customer)
    end
  end
end
