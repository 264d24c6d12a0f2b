# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# A whole value becomes a CRDT. A listing marks it, and a plain write has to ask for its end.
curl -X PATCH $U/v1/kv/profiles/bob -d '{"replace":{"name":"Bob","tags":["new"]}}'
curl -X PATCH $U/v1/kv/profiles/bob -d '{"add":{"tags":["sale"]}}'
curl "$U/v1/kv/profiles?prefix=bob&values=1"
curl -X PUT $U/v1/kv/profiles/bob -d plain
curl -X PUT $U/v1/kv/profiles/bob -H 'X-Replace-Crdt: true' -d plain

# A value outlives the TTL of its bucket.
curl -X PUT $U/v1/kv/narrow/permanent -H 'X-TTL: never' -d value
curl $U/v1/kv/narrow/permanent

# A list is not renamed.
curl $U/redis/redis-strong -d '["RENAME","list","other"]'

# Operations.
curl $U/v1/cluster/can-stop
curl $U/v1/openapi.json
