# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# A list stays as it was sent, and one with repeats does not become a set.
curl -X PATCH $U/v1/kv/profiles/draws -H 'X-TTL: 1h' -d '{"replace":[52,13,52]}'
curl -X PATCH $U/v1/kv/profiles/draws -d '{"add":[7]}'

# A key that does not exist has a causal context.
curl $U/v1/kv/profiles/nobody

# The cluster version.
curl $U/v1/cluster/findings
curl $U/v1/openapi.json
