# The requests that this release has added, or whose responses have grown. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# Imports: the style of quotes, a first column without a name, and the key of an error
curl "$U/v1/import/titles?format=csv&delimiter=%09&key=id&quoting=none" --data-binary $'id\ttitle\na\t"Tea\nb\tSingle 12"\n'
curl "$U/v1/import/titles?format=csv&delimiter=%09&key=id&quoting=csv" --data-binary $'id\ttitle\nc\t"Tea\nd\tSingle 12"\n'
curl "$U/v1/import/titles?format=csv&key=id" --data-binary $',id,title\n0,e,Tea\n'
curl $U/v1/import/titles -H 'Content-Type: application/x-ndjson' -d '{"key":"f","record":1}'

# Operations. Only a link that has been measured has a series of its delay.
curl $U/metrics | grep -Ev '^hutch_peer_(distance|tail)_seconds[{]'
curl $U/v1/openapi.json

# Scripts around the program
hutch list titles --values --json
