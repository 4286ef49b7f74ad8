# LD_PRELOAD=tanist.so rackup --env production --host 0.0.0.0 --port 8000
ENV["DATABASE_URL"] = "sqlite3:/srv/app.db?timeout=5000"
require "rails"
require "active_record/railtie"
require "action_controller/railtie"
require_relative "tanist_middleware"

class App < Rails::Application
  config.eager_load = false
  config.secret_key_base = "example"
  config.logger = Logger.new($stderr)
  config.middleware.use TanistMiddleware
  routes.append { match "/", to: "notes#index", via: %i[get post] }
end
App.initialize!

class Note < ActiveRecord::Base; end

class NotesController < ActionController::Base
  def index
    params[:texts].split.each { Note.create!(text: _1) } if request.post?
    render plain: "#{Note.count} notes on #{Socket.gethostname}\n"
  end
end

run App
