# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# An option that would prevent a write is refused, and a harmless one is named.
curl -X PUT $U/v1/kv/options/kept -d value
curl -X DELETE "$U/v1/kv/options/kept?dry-run=1"
curl "$U/v1/kv/options/kept?colour=red"
curl $U/v1/kv/options/kept -H 'Accept: application/json'

# The expiry of a batch applies to each plain put.
curl $U/v1/batch -H 'X-TTL: 1h' -H 'Content-Type: application/json' -d '{"ops":[{"op":"put","bucket":"options","key":"soon","value":"x"}]}'
curl $U/v1/kv/options/soon

# Operations. Only a link that has been measured has a series of its delay.
curl $U/healthz
curl $U/metrics | grep -Ev '^hutch_peer_(distance|tail)_seconds[{]'
curl $U/v1/openapi.json
