"""Django's own Redis cache in database 1, and sessions in that cache."""
import os
import warnings

import django
import redis
from django.conf import settings

URL = os.environ["REDIS_URL"]
settings.configure(
    SECRET_KEY="only for this check",
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": f"{URL}/1"}},
)
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import CacheKeyWarning, cache

# Django warns of every key that memcached would refuse.
warnings.simplefilter("ignore", CacheKeyWarning)


def check(what, actual, expected):
    assert actual == expected, f"{what}: {actual!r}"
    print(f"ok      {what}")


print("Django", django.__version__)
cache.set("user", {"name": "Zoë"}, 60)
check("set and get", cache.get("user"), {"name": "Zoë"})
check("add", [cache.add("visits", 1), cache.add("visits", 5)], [True, False])
check("incr and touch", [cache.incr("visits"), cache.touch("visits", 60)], [2, True])
cache.set_many({"a": 1, "b": 2}, 60)
check("set_many and get_many", cache.get_many(["a", "b", "c"]), {"a": 1, "b": 2})
cache.set("k" * 300, "long")
check("a key of 300 bytes", cache.get("k" * 300), "long")

session = SessionStore()
session["name"] = "Ann"
session.save()
check("a session", SessionStore(session.session_key)["name"], "Ann")

zero = redis.Redis.from_url(URL)
zero.set("django:kept", "yes")
cache.clear()
check("clear leaves database 0", [cache.get("user"), zero.get("django:kept")], [None, b"yes"])
