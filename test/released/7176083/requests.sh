# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Touches and expiry events
curl -X PUT $U/v1/buckets/expiring -H 'Content-Type: application/json' -d '{"expiryEvents":true}'
curl -X PUT $U/v1/kv/expiring/a -H 'X-TTL: 60.5' -d x
curl -X POST $U/v1/touch/expiring/a -H 'X-TTL: 1h'
curl -X POST $U/v1/touch64/expiring/YQ -H 'X-TTL: 2h' -H 'Prefer: return=representation'
curl -X POST $U/v1/touch/expiring/absent -H 'X-TTL: 1h'

# The context of an absent strong key
curl $U/v1/kv/strong/never-written

# Operations
curl $U/v1/admin/history
curl $U/v1/links
curl $U/v1/cluster
curl $U/v1/cluster/scale
curl $U/metrics
curl $U/v1/openapi.json

# Scripts around the program
hutch status --json
hutch config print --json
