"""Sessions, "log out everywhere", a lock, a rate limit and flags, in plain HTTP. It needs only `requests`.

All tenants share one strong bucket and one cache, and each has a key prefix. A new bucket of these kinds needs every
node to be up, so with a bucket for each tenant, a sign-up would fail during an outage. Create the two once:

    hutch buckets set state --strong true
    hutch buckets set limits --cache 16MiB --ttl 60

The program repeats no write that it has sent, because a sidecar does that for it.
"""
import base64, json, os, secrets, threading, time
import requests
from requests.adapters import HTTPAdapter, Retry

HUTCH = os.environ.get("HUTCH_URL", "http://127.0.0.1:7001")  # one node, or a sidecar
TOKEN = {"Authorization": f"Bearer {os.environ['HUTCH_TOKEN']}"} if os.environ.get("HUTCH_TOKEN") else {}
SESSION_TTL = "2h"
# A refused connection has sent nothing, so this is safe for writes too. It outlasts a restart of the sidecar.
RECONNECT = Retry(connect=6, read=False, other=0, backoff_factor=0.1, respect_retry_after_header=False)
threads = threading.local()


def call(method, bucket, key, headers=None, route="kv64", allow=(), timeout=15, reconnect=True, **options):
    """Raises for an error whose status is not in `allow`. The key travels in base64url, so it may be any text."""
    if not hasattr(threads, "http"):
        threads.http, threads.hasty = requests.Session(), requests.Session()
        threads.http.mount("http://", HTTPAdapter(max_retries=RECONNECT))
    http = threads.http if reconnect else threads.hasty
    url = f"{HUTCH}/v1/{route}/{bucket}/{base64.urlsafe_b64encode(key.encode()).decode().rstrip('=')}"
    r = http.request(method, url, headers={**TOKEN, **(headers or {})}, timeout=timeout, **options)
    if r.ok or r.status_code in allow:
        return r
    raise requests.HTTPError(r.text, response=r)


# Sessions. Each stores its user's generation, so one increment ends all of them, even one that is being created
# or saved. A save must write back the generation that the session has, and never the current one.

def generation_of(tenant, user):
    r = call("GET", "state", f"{tenant}/generations/{user}", allow=[404])
    return r.json() if r.ok else 0


def log_in(tenant, user):
    """Returns the id for the cookie."""
    session_id = secrets.token_urlsafe(24)
    session = {"user": user, "generation": generation_of(tenant, user)}
    call("PUT", "state", f"{tenant}/sessions/{session_id}", {"X-TTL": SESSION_TTL}, json=session)
    return session_id


def user_of(tenant, session_id):
    """Returns the session's user, or None. The touch extends its life, and never brings back a deleted one."""
    headers = {"X-TTL": SESSION_TTL, "Prefer": "return=representation"}
    r = call("POST", "state", f"{tenant}/sessions/{session_id}", headers, route="touch64", allow=[404, 414])
    if not r.ok:
        return None
    session = r.json()
    return session["user"] if session["generation"] == generation_of(tenant, session["user"]) else None


def log_out(tenant, session_id):
    call("DELETE", "state", f"{tenant}/sessions/{session_id}")


def log_out_everywhere(tenant, user):
    call("PATCH", "state", f"{tenant}/generations/{user}", json={"increment": 1})


class Lock:
    """A lease that a thread renews at each third of its TTL.

    Stop the work when `is_held()` is false. A paused process can continue after its lease has expired, so also send
    `fencing_token` with each change, and let the resource refuse a token below the highest that it has seen.
    """

    def __init__(self, tenant, name, ttl_seconds=30):
        self.key, self.ttl_seconds = f"{tenant}/locks/{name}", ttl_seconds
        self.safe_until = 0

    def acquire(self):
        """Returns False if another process holds the lock."""
        r = self._write({"If-None-Match": "*"})
        if r.ok:
            self.fencing_token = int(r.headers["X-Fencing-Token"])
            self.released = threading.Event()
            self.renewer = threading.Thread(target=self._renew, daemon=True)
            self.renewer.start()
        return r.ok

    def is_held(self):
        return time.monotonic() < self.safe_until

    def release(self):
        self.released.set()
        self.renewer.join()
        self.safe_until = 0
        call("DELETE", "state", self.key, {"If-Match": self.etag}, allow=[412])

    def _write(self, condition):
        began = time.monotonic()
        r = call("PUT", "state", self.key, {"X-TTL": str(self.ttl_seconds), **condition}, allow=[412], data="held")
        if r.ok:
            self.etag = r.headers["ETag"]
        # The last tenth is a margin for the clocks.
        self.safe_until = began + 0.9 * self.ttl_seconds if r.ok else 0
        return r

    def _renew(self):
        while not self.released.wait(self.ttl_seconds / 3) and self.is_held():
            try:
                self._write({"If-Match": self.etag})
            except requests.RequestException as error:
                print(f"The lock {self.key} was not renewed: {error}")


def is_allowed(tenant, caller, requests_max):
    """Counts a request in a fixed window, which is the bucket's ttl. One that cannot be counted passes."""
    try:
        r = call("PATCH", "limits", f"{tenant}/{caller}", timeout=0.5, reconnect=False, json={"increment": 1})
    except requests.RequestException as error:
        print(f"The rate limit is off: {error}")
        return True
    return r.json() <= requests_max


def set_flag(tenant, name, value):
    call("PUT", "state", f"{tenant}/flags/{name}", json=value)


class Flags:
    """A tenant's flags in `values`, which a thread keeps current. They stay as they are during an outage."""

    def __init__(self, tenant):
        self.prefix = f"{tenant}/flags/"
        self.values = {}
        self.ready = threading.Event()
        self.since = "0"  # all keys
        threading.Thread(target=self._follow, daemon=True).start()

    def _follow(self):
        while True:
            try:
                self._watch()
            except (requests.RequestException, ValueError) as error:
                print(f"The watch resumes in a second: {error}")
            time.sleep(1)

    def _watch(self):
        query = {"prefix": self.prefix, "since": self.since, "values": 1}
        headers = {**TOKEN, "Accept": "application/x-ndjson"}
        # A node sends a line each second, so the timeout notices one that hangs.
        with requests.get(f"{HUTCH}/v1/watch/state", query, headers=headers, stream=True, timeout=10) as r:
            if r.status_code == 410:  # too-old
                self.since = "0"
            r.raise_for_status()
            # A watch from 0 reports no deletions, so it fills a new copy, which counts once it is complete.
            values = {} if self.since == "0" else self.values
            marker = self.since
            for line in filter(None, r.iter_lines(chunk_size=None)):
                event = json.loads(line)
                marker = event.get("id", marker)
                if event.get("ready"):
                    self.values = values
                    self.ready.set()
                elif event.get("deleted"):
                    values.pop(event["key"].removeprefix(self.prefix), None)
                elif "key" in event:
                    values[event["key"].removeprefix(self.prefix)] = json.loads(event["value"])
                if values is self.values:
                    self.since = marker


if __name__ == "__main__":
    laptop, phone = log_in("acme", "ann"), log_in("acme", "ann")
    print(user_of("acme", laptop), user_of("globex", laptop))  # ann None
    log_out_everywhere("acme", "ann")
    print(user_of("acme", laptop), user_of("acme", phone))  # None None
    laptop = log_in("acme", "ann")
    print(user_of("acme", laptop))  # ann
    log_out("acme", laptop)
    print(user_of("acme", laptop))  # None

    lock = Lock("acme", "report")
    print(lock.acquire(), lock.is_held(), Lock("acme", "report").acquire())  # True True False
    lock.release()

    print([is_allowed("acme", "ann", 2) for _ in range(3)])  # [True, True, False]

    set_flag("acme", "new-checkout", True)
    flags = Flags("acme")
    flags.ready.wait(10)
    print(flags.values)  # {'new-checkout': True}
