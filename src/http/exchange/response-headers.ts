/** The response headers of the REST API, as the OpenAPI document and the manual describe them. */

export const RESPONSE_HEADERS = {
  "X-Request-Id": "The id of the request, which also appears in problem documents and in the log.",
  "X-Node": "The node that responded.",
  "X-Cluster":
    "On a successful `/healthz` or `/readyz`, the first eight digits of the cluster's id, or `starting` until the " +
    "node is open.",
  "X-Peer-Links":
    "`far`, `lossy` or `cut-off`, while the node has bad links to the other nodes. Another node may serve better.",
  "X-Ignored":
    "The options without which the request was served, such as `?limit, idempotency-key`. It lists at most eight.",
  "X-Batch": "`1` says that the node takes batches of HTTP requests, as the client sends them.",
  "X-Tokens":
    "`off` says that the node checks no tokens. Only then do the calls of a client without a token share requests.",
  "X-Send-Alone":
    "Marks a value that is too large for such a batch. The node then tells the client to read it alone.",
  ETag: "The version of the key, for `If-Match`, `If-None-Match` and `If-Range`.",
  "X-Causal-Context":
    "The versions that this response covers, which are none for a new key. Send it with the next write.",
  "X-Fencing-Token":
    "In a strong bucket, a number that grows with each write of the key. Writes, `STRONG` reads and " +
    "HTTP 412 carry it. It is 0 for a key without a version. A resource that a lease protects should refuse " +
    "a token below the highest one that it has seen.",
  "X-Session":
    "The new session token, if a request for one key had one. Send it with the next request.",
  "X-Siblings": "The number of concurrent values, if there are several.",
  "X-Conflict-Mode": "The bucket's `conflicts` property: `siblings` or `lww`.",
  "X-Conflict-Dropped":
    "The number of concurrent values that `lww` dropped, or that a PUT without a context replaced besides the first.",
  "X-Effective-N": "The number of replicas in use, if it is below the bucket's replication factor.",
  "X-Expires-At": "The time at which the value expires (RFC 3339).",
  "X-Acks":
    "The acknowledgements of a write when the response was sent: `ok` of `n`, of which `primary` came from " +
    "replicas and `durable` are on disk. `hinted` counts the hints kept for replicas that are down.",
  "X-Condition":
    "`exact` if the condition was an atomic compare-and-swap, as in strong buckets and caches. `advisory` if a " +
    "concurrent write could also have passed it.",
  "X-Replies": "The replies to a read: `ok` of `n`, of which `primary` came from replicas.",
  "X-Read-Repair":
    "The replicas differed or are moving, and read repair is `done` or `incomplete`.",
  "X-Age":
    "With `X-Max-Staleness`, the time since the read of the replicas began, such as `120ms`, rounded up.",
  "X-Expires-In":
    "With `X-Age`, the time for which a cache may still return the result, if it has a value that expires. It does " +
    "not depend on the client's clock.",
  "Last-Modified": "The time of the write that stored the value.",
  "X-Stored-Encoding":
    "The `Content-Encoding` with which the value is stored, if it has one. A proxy that compresses does not set it.",
  "X-Meta-NAME": "The user metadata of the value.",
  "X-Tombstone":
    "With HTTP 404: the key was deleted or has expired, and the causal context covers that version.",
  "X-Bucket": "With the properties of a bucket, `missing` says that it does not exist.",
  "Content-Range": "With HTTP 206, the returned byte range. With HTTP 416, the size of the value.",
  Location: "With HTTP 201, the new key. With HTTP 202, the job.",
  "Retry-After": "With HTTP 429 and 503, the seconds to wait before a retry.",
} as const;

export type ResponseHeader = keyof typeof RESPONSE_HEADERS;

const OF_KEY: readonly ResponseHeader[] = [
  "ETag",
  "X-Causal-Context",
  "X-Fencing-Token",
  "X-Session",
  "X-Siblings",
  "X-Conflict-Mode",
  "X-Conflict-Dropped",
  "X-Effective-N",
  "X-Expires-At",
];

export const READ_RESPONSE_HEADERS: readonly ResponseHeader[] = [
  ...OF_KEY,
  "X-Replies",
  "X-Read-Repair",
  "X-Age",
  "X-Expires-In",
  "Last-Modified",
];

export const WRITE_RESPONSE_HEADERS: readonly ResponseHeader[] = [
  ...OF_KEY,
  "X-Acks",
  "X-Condition",
];
