"""redis-py: pipelines, transaction(), locks and pub/sub, from clients of two nodes at once."""
import os
from concurrent.futures import ThreadPoolExecutor

import redis

URLS = [os.environ["REDIS_URL"], os.environ["OTHER_REDIS_URL"]]


def together(*tasks):
    with ThreadPoolExecutor(len(tasks)) as pool:
        return [future.result() for future in [pool.submit(task) for task in tasks]]


def pipeline_loses_no_item(first, second):
    taken = []

    def push():
        for number in range(300):
            first.rpush("py:queue", number)

    def take():
        while b"299" not in taken:
            items, _ = second.pipeline().lrange("py:queue", 0, -1).delete("py:queue").execute()
            taken.extend(items)

    together(push, take)
    assert [int(item) for item in taken] == list(range(300)), taken


def pipeline_on_two_keys_needs_split_or_no_transaction(first, second):
    def add_record(pipe):
        return pipe.hset("py:record", "name", "Ann").rpush("py:index", "py:record").execute()

    assert add_record(first.pipeline(transaction=False)) == [1, 1]
    assert second.delete("py:record", "py:index") == 2
    try:
        add_record(first.pipeline())
    except redis.ResponseError as error:
        assert "redis-multi-key" in str(error), error
    assert second.delete("py:record", "py:index") == (2 if os.environ["MULTI_KEY"] == "split" else 0)


def transaction_counts_exactly(first, second):
    def increment(pipe):
        count = int(pipe.get("py:count") or 0)
        pipe.multi()
        pipe.set("py:count", count + 1)

    def count_on(client):
        return lambda: [client.transaction(increment, "py:count") for _ in range(25)]

    together(*map(count_on, [first, second, first, second]))
    assert first.getdel("py:count") == b"100"


def lock_excludes_others(first, second):
    def count_on(client):
        def count():
            for _ in range(10):
                with client.lock("py:lock", timeout=10, sleep=0.01) as lock:
                    lock.extend(5)
                    client.set("py:guarded", int(client.get("py:guarded") or 0) + 1)

        return count

    together(*map(count_on, [first, second, first, second]))
    assert first.getdel("py:guarded") == b"40"


def pubsub_crosses_nodes(first, second):
    with second.pubsub() as listener:
        listener.subscribe("py:news")
        listener.psubscribe("py:*")
        kinds = [listener.get_message(timeout=5)["type"] for _ in range(2)]
        assert kinds == ["subscribe", "psubscribe"], kinds
        assert first.publish("py:news", b"\x00\xff") == 2
        heard = [listener.get_message(timeout=5)["data"] for _ in range(2)]
        assert heard == [b"\x00\xff"] * 2, heard


print("redis-py", redis.__version__)
for protocol in [2, 3]:
    clients = [redis.Redis.from_url(url, protocol=protocol) for url in URLS]
    for check in [
        pipeline_loses_no_item,
        pipeline_on_two_keys_needs_split_or_no_transaction,
        transaction_counts_exactly,
        lock_excludes_others,
        pubsub_crosses_nodes,
    ]:
        check(*clients)
        print(f"ok      RESP{protocol}: {check.__name__.replace('_', ' ')}")
