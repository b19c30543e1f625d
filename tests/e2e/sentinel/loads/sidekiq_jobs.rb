# Sidekiq, for ../sentinel_load.py: the job for its worker, and the producer when run as a program.
require "sidekiq"

sentinels = ENV["SENTINEL_PORTS"].split.map { |port| { host: "127.0.0.1", port: port.to_i, timeout: 0.5 } }
options = { url: "redis://mymaster", sentinels: sentinels, role: :master }
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }
Redis.silence_deprecations = true

class Record
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV["LEDGER"], "ok #{number} #{Time.now.to_f}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  $stdout.sync = true
  100_000.times do |number|
    begin
      Record.perform_async(number)
      puts "ok #{number} #{Time.now.to_f}"
    rescue Redis::BaseError => e
      puts "error #{number} #{Time.now.to_f} #{e.inspect}"
    end
    sleep 0.01
  end
end
