# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Keys
curl -X POST "$U/v1/kv/orders:grouped?prefix=ann/" -d tea
curl "$U/v1/kv/orders:grouped?prefix=ann/" -H 'X-Patience: 5000'

# Operations
curl "$U/readyz?quorum"
curl "$U/readyz?quorum&verbose"
curl $U/v1/cluster/nodes
curl $U/v1/admin/facts
curl --no-buffer $U/v1/admin/live | sed '/^data/q'
curl $U/metrics
curl $U/v1/openapi.json

# Settings
hutch config print --json
