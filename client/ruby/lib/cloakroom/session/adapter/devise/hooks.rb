# frozen_string_literal: true

require "devise/strategies/database_authenticatable"
require "devise/strategies/rememberable"

module Cloakroom
  module Session
    # Extends Devise and Warden, so that the store learns of remember cookies, passwords and logouts. Each hook
    # does nothing in a request that does not use the store.
    module DeviseHooks
      # The name under which the store knows +record+ in a Devise scope, or nil.
      def self.user_name(users, mapping, record)
        users.names("warden.user.#{mapping.name}.key" => mapping.to.serialize_into_session(record)).first
      end

      # The names of +record+ in all scopes.
      def self.user_names(users, record)
        mappings = ::Devise.mappings.values.select { |mapping| record.is_a?(mapping.to) }
        mappings.filter_map { |mapping| user_name(users, mapping, record) }
      end

      # Tells the current request that +record+ has a correct password. Credentials#record_password describes +began+.
      def self.record_password(record, began = nil)
        listener = Client.listener
        listener&.credentials&.record_password(user_names(listener.users, record), began)
      end

      # Tells the current request that it has changed or reset the password of +record+.
      def self.record_new_password(record)
        listener = Client.listener
        listener&.credentials&.record_new_password(user_names(listener.users, record))
      end

      def self.without_query_cache(model, &block)
        return yield unless model.respond_to?(:uncached)

        model.uncached(&block)
      end

      # Describes the customizations with which a remember cookie may outlive its device.
      def self.customizations
        models = ::Devise.mappings.values.select(&:rememberable?).map(&:to).uniq
        customized = models.reject { |model| model.method(:serialize_into_cookie).owner == STOCK_COOKIE }
        found = customized.map { |model| "#{model} has its own serialize_into_cookie" }
        has_stock_strategy = models.empty? || Warden::Strategies[:rememberable] <= RememberStrategy
        found << "the Warden strategy :rememberable is not Devise's" unless has_stock_strategy
        found
      end

      # Devise's "remember me" strategy.
      module RememberStrategy
        def valid?
          remember_me = env[RememberMe::KEY]
          (remember_me.nil? || remember_me.may_use_cookie?(scope)) && super
        end

        # Where no cookie can be set, as on a WebSocket, the user is authenticated for this request only.
        def store?
          remember_me = env[RememberMe::KEY]
          return super unless remember_me

          super && remember_me.can_store_login?
        end

        # Takes back the strategy's success, as if the request had no cookie. Warden has no public call for this.
        def withdraw_success
          @result = nil
          @user = nil
          @halted = false
        end

        private

        def validate(resource)
          remember_me = env[RememberMe::KEY]
          return super unless remember_me

          super && remember_me.accept_cookie?(mapping, resource, will_store: store?)
        end
      end

      # The methods with which Devise writes and deletes the cookie.
      module Cookies
        def forget_me(resource)
          request.env[RememberMe::KEY]&.links&.record_deleted(::Devise::Mapping.find_scope!(resource))
          super
        end

        protected

        # Under +extend_remember_period+, the new cookie keeps its link even if the session is never committed.
        def remember_cookie_values(resource)
          values = super
          remember_me = request.env[RememberMe::KEY]
          return values unless remember_me

          values.merge(value: remember_me.issue_cookie(::Devise::Mapping.find_scope!(resource), values))
        end
      end

      # The object through which Devise's logout forgets a user.
      module LogoutCookies
        def forget_me(resource)
          remember_me = request.env[RememberMe::KEY]
          return super unless remember_me

          scope = ::Devise::Mapping.find_scope!(resource)
          remember_me.forget_at_logout(::Devise.mappings[scope], resource) do |is_customer|
            next super(resource) unless is_customer

            cookies.delete(remember_key(resource, scope), forget_cookie_values(resource))
          end
        end
      end

      # The object that Devise's timeout asks whether a user is remembered. On a customer's pages, the employee counts.
      module RememberedEmployees
        def remember_me_is_active?(resource)
          employee = WardenUser.employee_in(warden.raw_session) if request.env[RememberMe::KEY]
          record = employee&.fetch(request)
          super || (!record.nil? && super(record))
        end
      end

      # devise_masquerade's helpers. Its filter +masquerade!+ switches the user without writing a marker.
      module Masquerades
        private

        def masquerade_sign_in(*)
          request.env[RequestState::KEY]&.logins&.impersonation&.announce
          super
        end
      end

      # Devise's helpers for all controllers.
      module Helpers
        def handle_unverified_request
          request.env[RememberMe::KEY]&.record_failed_csrf_check
          super
        end
      end

      # Devise's password strategy. If it is the first to check a password, only later revocations refuse the login.
      module PasswordStrategy
        def authenticate!
          listener = Client.listener
          return super if listener.nil? || listener.credentials.passwords.any?

          began = AuthAge.now
          # The query cache could return a password hash that the request has read before +began+.
          result = DeviseHooks.without_query_cache(mapping.to) { super }
          DeviseHooks.record_password(user, began) if successful?
          result
        end
      end

      # The methods of a model that check or change its password.
      module Passwords
        def valid_password?(*)
          is_valid = super
          DeviseHooks.record_password(self) if is_valid
          is_valid
        end

        def update_with_password(params, *)
          sets_password = params[:password].present?
          is_saved = super
          DeviseHooks.record_new_password(self) if is_saved && sets_password
          is_saved
        end
      end

      # The method of a model's class that resets a password.
      module Resets
        def reset_password_by_token(*)
          record = super
          DeviseHooks.record_new_password(record) if record.persisted? && record.errors.empty?
          record
        end
      end

      STOCK_COOKIE = ::Devise::Models::Rememberable::ClassMethods
      private_constant :STOCK_COOKIE

      ::Devise::Strategies::Rememberable.prepend(RememberStrategy)
      ::Devise::Strategies::DatabaseAuthenticatable.prepend(PasswordStrategy)
      ::Devise::Controllers::Rememberable.prepend(Cookies)
      ::Devise::Hooks::Proxy.prepend(LogoutCookies, RememberedEmployees)
      ::Devise::Controllers::Helpers.prepend(Helpers)
      ::Devise::Models::DatabaseAuthenticatable.prepend(Passwords)
      ::Devise::Models::Recoverable::ClassMethods.prepend(Resets)
      ::DeviseMasquerade::Controllers::Helpers.prepend(Masquerades) if defined?(::DeviseMasquerade::Controllers)

      Warden::Manager.prepend_after_set_user(except: :fetch) do |_, warden, options|
        remember_me = warden.env[RememberMe::KEY]
        next if remember_me.nil? || options[:store] == false

        if options[:event] == :authentication && warden.winning_strategy.is_a?(RememberStrategy)
          remember_me.user_stored_by_cookie(options[:scope])
        else
          remember_me.user_stored(options[:scope])
        end
      end

      Warden::Manager.prepend_after_fetch do |record, warden, options|
        next unless warden.env[RememberMe::KEY]

        warden.env[RequestState::KEY].logins.logouts.user_fetched(options[:scope], record)
        DeviseTimeouts.check_employee(warden, options[:scope])
      end

      Warden::Manager.before_failure do |env, options|
        env[RequestState::KEY]&.logins&.logouts&.user_rejected(options[:scope], options[:message])
      end

      Warden::Manager.after_failed_fetch do |_, warden, options|
        logins = warden.env[RequestState::KEY]&.logins
        logins.logouts.user_not_found("warden.user.#{options[:scope]}.key") if logins&.owner_logged_out?
      end

      Warden::Manager.before_logout { |_, warden, options| warden.env[RememberMe::KEY]&.log_out_scope(options[:scope]) }
    end
  end
end
