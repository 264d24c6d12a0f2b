# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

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
