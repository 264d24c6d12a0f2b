# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Buckets
curl -X PUT "$U/v1/buckets/forced?force=1" -H 'Content-Type: application/json' -d '{"n":1}'
curl -X PATCH "$U/v1/buckets/forced?force=1" -H 'Content-Type: application/json' -d '{"n":2}'
curl -X PUT $U/v1/buckets/forced-by-body -H 'Content-Type: application/json' -d '{"n":2,"force":true}'

# Operations. Only a link that has been measured has a series of its delay.
curl $U/metrics | grep -Ev '^hutch_peer_(distance|tail)_seconds[{]'
curl $U/v1/openapi.json

# Sizes, once `hutch buckets` has waited for the counts
hutch buckets > /dev/null
curl $U/v1/buckets/values
curl $U/v1/cluster/nodes

# Scripts around the program. With `--all`, each node's job is a document of its own.
hutch maintain flush --all --json | sed -n '1,/^}/p'
hutch buckets show values --json
hutch buckets --no-wait --json
hutch status --json
hutch config print --json
