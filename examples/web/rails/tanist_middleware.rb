require "net/http"

# Lets every machine take every request: docs/tasks/web-applications.md.
# config.middleware.use TanistMiddleware
class TanistMiddleware
  APP_PORT = 8000 # of this application, on every machine
  HOP_HEADERS = %w[connection transfer-encoding content-length].freeze

  def initialize(app)
    @app = app
  end

  def call(env)
    request = ActionDispatch::Request.new(env)
    if request.get? || request.head? || request.options?
      return own_write?(request) ? @app.call(env) : forward(request)
    end
    return forward(request) unless pragma("tanist_role") == "primary"

    # One COMMIT, so one wait for the replica.
    response = ActiveRecord::Base.transaction { @app.call(env) }
    request.cookie_jar[:tanist] = cookie
    response
  end

  private

  # select_value would answer from the query cache.
  def pragma(text) = ActiveRecord::Base.connection.exec_query("PRAGMA #{text}").rows[0][0]

  # The write has happened, so the request must not fail.
  def cookie
    { value: pragma("tanist_position"), httponly: true }
  rescue ActiveRecord::StatementInvalid
    { value: "unknown", expires: Time.now + 60, httponly: true }
  end

  def own_write?(request)
    position = request.cookies["tanist"]
    return true if !position&.match?(/\A(\d+:\d+|unknown)\z/) || pragma("tanist_role") == "primary"

    position != "unknown" && pragma("tanist_wait = '#{position}'")
  rescue ActiveRecord::StatementInvalid
    false
  end

  def forward(request)
    host = URI(pragma("tanist_primary")).hostname
    if host.blank? || request.headers["Tanist-Forwarded"]
      return [503, {}, ["There is no primary now. Nothing was done.\n"]]
    end

    headers = request.env.select { |name, _| name.match?(/\A(HTTP|CONTENT)_/) }
                     .transform_keys { _1.delete_prefix("HTTP_").tr("_", "-").downcase }
                     .except(*HOP_HEADERS).merge("tanist-forwarded" => "1")
    answer = Net::HTTP.start(host, APP_PORT, nil, max_retries: 0, open_timeout: 30) do |primary|
      primary.send_request(request.method, request.fullpath, request.raw_post, headers)
    end
    fields = answer.to_hash.except(*HOP_HEADERS).transform_values { _1.join("\n") }
    [answer.code.to_i, fields, [answer.body.to_s]]
  rescue SystemCallError, SocketError, IOError, Timeout::Error
    [502, {}, ["The primary did not answer. It may have done it.\n"]]
  end
end
