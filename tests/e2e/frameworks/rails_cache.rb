# What an application does with the cache store of Rails.
require "active_support"
require "active_support/cache"

def check(what, is, wanted)
  raise "#{what}: #{is.inspect}" unless is == wanted
end

# Without this, the store takes errors of Redis for keys that are not there.
failed = ->(method:, returning:, exception:) { raise exception }
shop, blog = ["shop", nil].map do |namespace|
  ActiveSupport::Cache::RedisCacheStore.new(url: ENV["REDIS_URL"], namespace: namespace,
                                            error_handler: failed)
end

check "write", shop.write("a", [1, 2], expires_in: 60), "OK"
check "read", [shop.read("a"), shop.read("none"), blog.read("a")], [[1, 2], nil, nil]
check "unless_exist", %w[a b].map { |name| shop.write(name, 3, unless_exist: true) }, [false, true]
check "fetch", [shop.fetch("c") { "made" }, shop.fetch("c") { "made again" }], ["made", "made"]
many = (1..50).to_h { |i| ["k#{i}", i] }
shop.write_multi(many)
check "read_multi", shop.read_multi(*many.keys, "none"), many
check "fetch_multi", shop.fetch_multi("k1", "new") { |name| name * 2 }, { "k1" => 1, "new" => "newnew" }
check "increment", [shop.increment("n", 5, expires_in: 60), shop.decrement("n")], [5, 4]
check "raw", shop.read("n", raw: true), "4"
check "delete", [shop.delete("a"), shop.exist?("a"), shop.delete_multi(%w[k1 k2 none])], [1, false, 2]
shop.delete_matched("k*")
check "delete_matched", shop.read_multi(*many.keys, "c"), { "c" => "made" }
blog.write("stays", 1)
shop.clear
check "clear", [shop.read("c"), blog.read("stays")], [nil, 1]
unless ENV["KEYS_MOVE"] # FLUSHDB is refused meanwhile
  blog.clear # without a namespace: FLUSHDB
  check "clear all", blog.read("stays"), nil
end
puts "ok"
