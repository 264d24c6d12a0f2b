# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# The first Redis write makes its bucket strong, and a bucket says whether its kind was chosen.
curl $U/redis/first-write -d '["INCR","visits"]'
curl $U/v1/buckets/first-write
curl $U/v1/buckets/redis

# A strong bucket serves a write at a lower level, and can be read-only.
curl -X PUT $U/v1/kv/strong/level -H 'X-Consistency: ONE' -d value
curl -X PUT $U/v1/kv/strong-archive/kept -d value

# A response names the stored encoding, and an export takes a prefix.
curl -I $U/v1/kv/values/described
curl "$U/v1/export/lww?prefix=a"

# Operations.
curl $U/v1/token
curl $U/v1/cluster/ring
curl $U/v1/openapi.json
