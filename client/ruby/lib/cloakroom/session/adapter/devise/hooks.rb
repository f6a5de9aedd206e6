# frozen_string_literal: true

require "devise/strategies/database_authenticatable"
require "devise/strategies/rememberable"

module Cloakroom
  module Session
    # Extends Devise and Warden, so that the store learns of "remember me" cookies, passwords and logouts. Each hook
    # does nothing in a request that does not use the store.
    module DeviseHooks
      # The name under which the store knows +record+ in a Devise scope, or nil.
      def self.user_name(users, mapping, record)
        users.names("warden.user.#{mapping.name}.key" => mapping.to.serialize_into_session(record)).first
      end

      # Tells the current request that +record+ has a correct password. Credentials#password describes +began+.
      def self.password(record, began = nil)
        request = Client.listener or return
        mappings = ::Devise.mappings.values.select { |mapping| record.is_a?(mapping.to) }
        request.credentials.record_password(mappings.filter_map { |each| user_name(request.users, each, record) }, began)
      end

      # Describes the customizations with which a "remember me" cookie may outlive its device.
      def self.customizations
        models = ::Devise.mappings.values.select(&:rememberable?).map(&:to).uniq
        found = models.reject { |model| model.method(:serialize_into_cookie).owner == STOCK_COOKIE }
                      .map { |model| "#{model} has its own serialize_into_cookie" }
        stock = models.empty? || Warden::Strategies[:rememberable] <= RememberStrategy
        stock ? found : [*found, "the Warden strategy :rememberable is not Devise's"]
      end

      # Devise's "remember me" strategy.
      module RememberStrategy
        # Where no cookie can be set, as on a WebSocket, the user is authenticated for this request only.
        def store? = super && (!env[RememberMe::KEY] || env[RememberMe::KEY].storable?)

        private

        def validate(resource) = (!env[RememberMe::KEY] || env[RememberMe::KEY].admit(mapping, resource)) && super
      end

      # The methods with which Devise writes and deletes the cookie.
      module Cookies
        def forget_me(resource)
          request.env[RememberMe::KEY]&.ties&.forgotten(::Devise::Mapping.find_scope!(resource))
          super
        end

        protected

        # Under +extend_remember_period+, the new cookie keeps its tie even if the session is never committed.
        def remember_cookie_values(resource)
          values = super
          store = request.env[RememberMe::KEY] or return values
          scope = ::Devise::Mapping.find_scope!(resource)
          store.ties.issued(scope)
          tie = store.admitted_tie(scope)
          tie ? values.merge(value: values[:value] + tie.elements) : values
        end
      end

      # Devise's helpers for all controllers.
      module Helpers
        def handle_unverified_request
          request.env[RememberMe::KEY]&.unverified
          super
        end
      end

      # Devise's password strategy. If it is the first to check a password, only later revocations refuse the login.
      module PasswordStrategy
        def authenticate!
          return super unless Client.listener&.credentials&.passwords&.empty?

          began = AuthAge.now
          # The query cache could return a hash that the request has read earlier.
          result = mapping.to.respond_to?(:uncached) ? mapping.to.uncached { super } : super
          DeviseHooks.password(user, began) if successful?
          result
        end
      end

      # The methods of a model that check or change its password.
      module Passwords
        def valid_password?(*) = super.tap { |valid| DeviseHooks.password(self) if valid }

        def update_with_password(params, *)
          is_new = params[:password].present?
          super.tap { |saved| DeviseHooks.password(self, AuthAge.now) if saved && is_new }
        end
      end

      # The method of a model's class that resets a password.
      module Resets
        def reset_password_by_token(*)
          super.tap { |record| DeviseHooks.password(record, AuthAge.now) if record.persisted? && record.errors.empty? }
        end
      end

      STOCK_COOKIE = ::Devise::Models::Rememberable::ClassMethods
      private_constant :STOCK_COOKIE

      ::Devise::Strategies::Rememberable.prepend(RememberStrategy)
      ::Devise::Strategies::DatabaseAuthenticatable.prepend(PasswordStrategy)
      ::Devise::Controllers::Rememberable.prepend(Cookies)
      ::Devise::Controllers::Helpers.prepend(Helpers)
      ::Devise::Models::DatabaseAuthenticatable.prepend(Passwords)
      ::Devise::Models::Recoverable::ClassMethods.prepend(Resets)

      Warden::Manager.prepend_after_set_user(except: :fetch) do |_, warden, options|
        by_cookie = options[:event] == :authentication && warden.winning_strategy.is_a?(RememberStrategy)
        warden.env[RememberMe::KEY]&.stored(options[:scope], by_cookie: by_cookie) unless options[:store] == false
      end

      Warden::Manager.before_logout { |_, warden, options| warden.env[RememberMe::KEY]&.log_out(options[:scope]) }
    end
  end
end
