# redis_rb.rb HOST PORT: the steps of test_redis_clients.py.
require "redis"

$stdout.sync = true
c, other = Array.new(2) { Redis.new(host: ARGV[0], port: ARGV[1]) }
puts "transaction #{c.multi { |t| t.incr('a'); t.incrby('b', 2) }.join(' ')}"
tries = (1..5).find do |try|
  c.watch("a") do
    seen = c.get("a").to_i
    other.set("a", 10) if try == 1
    c.multi { |t| t.set("a", seen + 1) }
  end
end
puts "watch #{tries} #{c.get('a')}"
puts "scan #{c.scan_each(match: '*:item').uniq.size}"
puts "pop #{c.blpop(%w[high low], timeout: 30).join(' ')}"
c.subscribe("news") { |on| on.message { |_, text| puts "message #{text}" } }
