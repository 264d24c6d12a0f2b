# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Bounded staleness
curl $U/v1/kv/shop/hello -X PUT -d world -H 'X-TTL: 2h'
curl $U/v1/kv/shop/hello -H 'X-Max-Staleness: 1s'
curl $U/v1/kv/shop/nobody -H 'X-Max-Staleness: 500ms'
curl $U/v1/kv/shop/hello -H 'X-Max-Staleness: soon'

# Operations
curl $U/v1/admin/suspects
curl $U/v1/cluster
curl "$U/readyz?verbose=1"
curl $U/metrics
curl $U/v1/openapi.json

# Scripts around the program
hutch buckets set shop --quota-bytes none --json
hutch status --json
hutch config print --json
