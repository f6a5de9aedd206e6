# frozen_string_literal: true

module Cloakroom
  module Session
    # Ends a user's logins once Active Record has committed an AccountChange after which Devise rejects them.
    module DeviseAccounts
      # The callbacks of each model that uses Devise.
      module Callbacks
        def self.included(model)
          model.after_update :cloakroom_updated
          model.after_touch :cloakroom_touched
          model.after_destroy :cloakroom_destroyed
        end

        private

        def cloakroom_updated = DeviseAccounts.changed(self) { AccountChange.of_update(self) }

        def cloakroom_touched = DeviseAccounts.changed(self) { AccountChange.of_touch(self) }

        def cloakroom_destroyed = DeviseAccounts.changed(self) { AccountChange.new(self, {}, [:deleted]) }
      end

      # Devise calls this hook for each model, also when Rails reloads it.
      module Models
        def devise_modules_hook!(*)
          super.tap { DeviseAccounts.add_callbacks(self) }
        end
      end

      # Stands for a record in a transaction, because only Rails 7.2 has a public call to run a block after the commit.
      # A model's +after_commit+ would miss a change if the transaction saves two objects of one user.
      class AfterCommit
        def initialize(block)
          @block = block
        end

        def trigger_transactional_callbacks? = true

        def before_committed!(*) = nil

        def committed!(*) = @block.call

        def rolledback!(*) = nil
      end

      @clients = []

      class << self
        # From now on, ends the logins in the namespace of +client+.
        def watch(client)
          @clients << client
          ::Devise::Models.prepend(Models)
          ActiveSupport.on_load(:active_record) { descendants.each { |model| DeviseAccounts.add_callbacks(model) } }
        end

        def add_callbacks(model)
          return unless defined?(::ActiveRecord::Base) && model < ::ActiveRecord::Base

          model.include(Callbacks) if model < ::Devise::Models::Authenticatable && !model.include?(Callbacks)
        end

        # Handles a write of +record+. The block returns its AccountChange, or nil.
        def changed(record, &block)
          change = warning_of_errors(record, &block)
          after_commit(record.class) { end_logins(record, change) } if change
        end

        private

        def after_commit(model, &block)
          return model.current_transaction.after_commit(&block) if model.respond_to?(:current_transaction)

          connection = model.connection
          connection.transaction_open? ? connection.add_transaction_record(AfterCommit.new(block)) : yield
        end

        # The request that changes a password keeps its device, because it may go on to call +bypass_sign_in+.
        def end_logins(record, change)
          mappings = warning_of_errors(record) { ::Devise.mappings.values.select { |each| record.is_a?(each.to) } }
          mappings.to_a.product(@clients) do |mapping, client|
            warning_of_errors(record) do
              login, reason = change.rejected_login(mapping.name)
              user = client.users.names(login.key => login.value).first if reason
              client.end_logins(user, [login.key, login.data_key], reason, keep_current: change.only_salt?) if user
            end
          end
        end

        # Neither the server nor a method of the application may fail the save.
        def warning_of_errors(record)
          yield
        rescue StandardError => e
          ::Rails.logger&.warn("cloakroom: the logins of #{record.class} #{record.id} were not ended: #{e.message}")
          nil
        end
      end
    end
  end
end
