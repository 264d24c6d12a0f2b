"""Read, merge and write with the causal context, in plain HTTP. It needs only `requests`.

A write without a context can overwrite a value that you have not read, and one without an expiry removes the key's
expiry. `update` sends the context and the expiry of its read, and works in an ordinary bucket, a strong bucket or a
cache. In an ordinary bucket, two concurrent updates become siblings, which the next `update` merges. An `lww` bucket
would drop one of them. A count needs PATCH or a compare-and-swap, because equal siblings read as one value.

A sibling that is a large value has `large` instead of a value, and is read with `?dot=`.
"""
import base64, json, os, random, time
from urllib.parse import quote
import requests
from requests.adapters import HTTPAdapter, Retry

HUTCH = os.environ.get("HUTCH_URL", "http://127.0.0.1:7001")  # one node, or a sidecar
# A refused connection has sent nothing, so this is safe for writes too. It outlasts a restart of the sidecar.
RECONNECT = Retry(connect=6, read=False, other=0, backoff_factor=0.1, respect_retry_after_header=False)
http = requests.Session()  # with tokens: http.headers["Authorization"] = "Bearer ..."
http.mount("http://", HTTPAdapter(max_retries=RECONNECT))

def path_of(bucket, key):
    if "//" not in f"/{key}" and {".", ".."}.isdisjoint(key.split("/")):  # libraries and proxies rewrite these
        return f"/v1/kv/{bucket}/{quote(key, safe='')}"
    return f"/v1/kv64/{bucket}/{base64.urlsafe_b64encode(key.encode()).decode().rstrip('=')}"

def call(method, bucket, key, context=None, headers=None, **options):
    headers = {"X-Causal-Context": context, **(headers or {})}  # requests omits a header that is None
    r = http.request(method, HUTCH + path_of(bucket, key), headers=headers, timeout=15, **options)
    if r.ok or (method == "GET" and r.status_code == 404):
        return r
    raise requests.HTTPError(r.text, response=r)

def read(bucket, key):
    """Returns all live values as bytes, the context, and the latest expiry."""
    r = call("GET", bucket, key)
    context = r.headers.get("X-Causal-Context")
    if r.status_code == 404:
        return [], context, None
    if r.status_code != 300:
        return [r.content], context, r.headers.get("X-Expires-At")
    live = [s for s in r.json()["siblings"] if not s.get("deleted")]
    values = [s["value"].encode() if "value" in s
              else base64.urlsafe_b64decode(s["valueB64"] + "==") for s in live]
    expiries = [s.get("expiresAt") for s in live]
    return values, context, None if None in expiries else max(expiries)

def update(bucket, key, merge, ttl=None):
    """Stores merge(values) as JSON. The ttl is for a key that is absent."""
    for attempt in range(10):
        values, context, expires_at = read(bucket, key)
        headers = {"If-None-Match": None if values else "*",
                   "X-Expires-At": expires_at, "X-TTL": None if values else ttl}
        try:
            return call("PUT", bucket, key, context, headers, json=merge(values))
        except requests.HTTPError as error:
            # An expiry less than a second away is refused, so read again when the value has expired.
            is_expiring = expires_at and '"bad-ttl"' in error.response.text
            if attempt == 9 or not (is_expiring or error.response.status_code == 412):
                raise
            time.sleep(1 if is_expiring else random.uniform(0, 0.01 * 2**attempt))

def add_to_cart(bucket, key, item):
    union = lambda carts: sorted({item}.union(*map(json.loads, carts)))
    update(bucket, key, union, ttl="7d")

if __name__ == "__main__":
    context = call("PUT", "carts", "..", json=["tea"]).headers["X-Causal-Context"]
    call("PUT", "carts", "..", context, json=["tea", "milk"])
    call("PUT", "carts", "..", context, json=["tea", "rice"])  # concurrent: the same context
    add_to_cart("carts", "..", "salt")
    print(read("carts", "..")[0])  # [b'["milk", "rice", "salt", "tea"]']
    print(read("carts", "nobody")[0])  # []
