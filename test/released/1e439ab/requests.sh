# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# A key that ends in one slash
curl -X PUT $U/v1/kv/pages/blog/ -d index
curl $U/v1/kv/pages/blog/

# Imports: a quoted line break in a table of one column
curl "$U/v1/import/lines?key=id" -H 'Content-Type: text/csv' --data-binary $'id\n"a\nb"\n'

# Operations. Only a link that has been measured has a series of its delay.
curl $U/metrics | grep -Ev '^hutch_peer_(distance|tail)_seconds[{]'
curl $U/v1/openapi.json
