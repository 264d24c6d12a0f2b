"""One transaction of redis-py, for `../../redis-failures.ts`."""
import os
import sys

import redis

style, key, size = sys.argv[1:]
client = redis.Redis.from_url(os.environ["REDIS_URL"])
is_first = True


def queue(pipe):
    global is_first
    if is_first:
        print("ready", flush=True)
        input()
    is_first = False
    pipe.multi()
    pipe.rpush(key, "x" * int(size)).expire(key, 600)


client.ping()
try:
    client.transaction(queue, *([key] if style == "watch" else []))
    print("ok")
except redis.RedisError as error:
    print("error", error)
