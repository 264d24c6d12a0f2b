"""One transaction of redis-py, for `../../redis-failures.ts`."""
import os
import sys
import time

import redis

EXEC = b"*1\r\n$4\r\nEXEC\r\n"


class SplitConnection(redis.Connection):
    """The EXEC of a pipeline arrives after the node has replied to the rest, as if its packet had been lost once."""

    def send_packed_command(self, command, check_health=True):
        before, last, after = b"".join(command).partition(EXEC)
        super().send_packed_command([before], check_health)
        if last:
            time.sleep(0.2)
            super().send_packed_command([last + after], False)


style, key, size = sys.argv[1:]
connection_class = SplitConnection if style == "split" else redis.Connection
client = redis.Redis.from_url(os.environ["REDIS_URL"], connection_class=connection_class)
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
    client.transaction(queue, *([] if style == "multi" else [key]))
    print("ok")
except redis.RedisError as error:
    print("error", error)
