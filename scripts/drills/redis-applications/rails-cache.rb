# The Redis cache store of Rails in database 1.
require "logger"
require "active_support"
require "active_support/cache"
require "active_support/core_ext/numeric/time"
require "redis"

def check(what, actual, expected)
  abort "FAILED  #{what}: #{actual.inspect}" unless actual == expected
  puts "ok      #{what}"
end

url = ENV.fetch("REDIS_URL")
# The store would otherwise treat an error as a miss.
fail_fast = ->(exception:, **) { abort "FAILED  #{exception.message}" }
cache = ActiveSupport::Cache.lookup_store(:redis_cache_store, url: "#{url}/1", error_handler: fail_fast)

puts "Active Support #{ActiveSupport.version}, redis-rb #{Redis::VERSION}"
check "fetch", %w[first second].map { |value| cache.fetch("page", expires_in: 1.minute) { value } }, %w[first first]
check "unless_exist", cache.write("page", "third", unless_exist: true), false
check "increment", Array.new(2) { cache.increment("hits", 1, expires_in: 1.minute) }, [1, 2]
cache.write_multi({ "view/a" => 1, "view/b" => 0 })
cache.write_multi({ "view/a" => 1, "view/b" => 2 }, expires_in: 1.minute)
check "write_multi and read_multi", cache.read_multi("view/a", "view/b", "view/c"), { "view/a" => 1, "view/b" => 2 }
cache.delete_matched("view/*")
check "delete_matched", [cache.read("view/a"), cache.read("page")], [nil, "first"]
[300, 2000].each do |bytes|
  cache.write("k" * bytes, "long")
  check "a key of #{bytes} bytes", cache.read("k" * bytes), "long"
end

zero = Redis.new(url: url)
zero.set("rails:kept", "yes")
cache.clear
check "clear leaves database 0", [cache.read("page"), zero.get("rails:kept")], [nil, "yes"]
