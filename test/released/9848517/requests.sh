# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Groups
curl -X PUT $U/v1/kv/orders:grouped/ann/4 -d tea
curl "$U/v1/kv/orders:grouped?prefix=ann/&reverse=1&limit=1&values=1"
curl "$U/v1/cluster/ring?key=orders:grouped/ann/4"
curl $U/v1/buckets/orders:grouped

# Operations
curl "$U/v1/admin/reach?nodes=n2"
curl -X POST "$U/v1/admin/backups/point?everyMs=0"
curl $U/metrics
curl $U/v1/openapi.json

# Settings
hutch config print --json
