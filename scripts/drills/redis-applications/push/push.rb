# One transaction of redis-rb, for `../../redis-failures.ts`.
require "redis"

major, style, key, size = ARGV
abort "redis-rb #{major} is needed, not #{Redis::VERSION}" unless Redis::VERSION.start_with?("#{major}.")
# After its default timeout, redis-rb 5 would resend the transaction before any reply.
client = Redis.new(url: ENV.fetch("REDIS_URL"), timeout: 30)
queue = proc do |multi|
  multi.rpush(key, "x" * Integer(size))
  multi.expire(key, 600)
end

client.ping
puts "ready"
$stdout.flush
$stdin.gets
begin
  if style == "pipeline"
    client.pipelined do |pipeline|
      pipeline.multi(&queue)
      pipeline.ping
    end
  else
    client.multi(&queue)
  end
  puts "ok"
rescue Redis::BaseError => error
  puts "error #{error.message}"
end
