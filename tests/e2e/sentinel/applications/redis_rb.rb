# redis_rb.rb PORT...: counts at the master, and reads the count at a replica.
require "redis"

$stdout.sync = true
sentinels = ARGV.map { |port| { host: "127.0.0.1", port: port.to_i } }
master, replica = %i[master slave].map do |role|
  Redis.new(url: "redis://mymaster", sentinels: sentinels, role: role)
end
6000.times do
  begin
    master.incr("count")
    puts "read #{replica.get("count")}"
  rescue Redis::BaseConnectionError => e
    puts "error #{e}"
  end
  sleep 0.05
end
