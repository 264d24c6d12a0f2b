# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Transfers
curl $U/v1/cluster/transfer
curl $U/v1/admin/transfer
curl -X POST $U/v1/cluster/transfer/limit -H 'Content-Type: application/json' -d '{"bytesPerSecond":"8MiB"}'
curl -X POST $U/v1/admin/transfer/limit -H 'Content-Type: application/json' -d '{"bytesPerSecond":0}'
curl "$U/v1/cluster/can-stop?nodes=n1,n2,n3"

# Operations
curl $U/metrics
curl $U/v1/openapi.json

# Recovery points
curl -X POST $U/v1/backup -H 'Content-Type: application/json' -d '{}'
hutch snapshot save "$CURL_HOME/chain" --incremental --bucket values > /dev/null
hutch snapshot save "$CURL_HOME/chain" --incremental --bucket values > /dev/null
hutch snapshot ls --from "$CURL_HOME/chain" --json
hutch snapshot restore "$CURL_HOME/chain" --exact --dry-run --json

# Settings
hutch config print --json
