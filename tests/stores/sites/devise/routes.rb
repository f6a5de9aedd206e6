# frozen_string_literal: true

# The model is here because devise_for needs it while Rails starts.
class User < ActiveRecord::Base
  devise :database_authenticatable, :registerable, :rememberable, :timeoutable
end

Rails.application.routes.draw do
  devise_for :users
  root "application#home"
end
