# What somebody has written against this release, in the order in which it was tried. `$U` is a node; .curlrc and variables have its certificate and a token.
# `make.ts` keeps what the release answers to each line; later versions may say more, and never less.

# One key
curl $U/v1/kv/shop/hello -X PUT -d world
curl $U/v1/kv/shop/hello
curl $U/v1/kv/shop/hello --head
curl $U/v1/kv/shop/nobody
curl "$U/v1/kv/shop/hello?explain=1"
curl "$U/v1/kv/shop/hello?consistency=ONE&timeout=2s"
curl $U/v1/kv/shop/hello -H 'X-Consistency: r=2, pr=1' -H 'X-Timeout: 2s' -H 'X-Session: new'
curl $U/v1/kv/shop/hello -H 'Accept: application/vnd.hutch.siblings+json'
curl $U/v1/kv/shop/json -X PUT -d '{"en":"hello"}' -H 'Content-Type: application/json' -H 'X-TTL: 2h' -H 'X-Meta-Author: Ann' -H 'X-Consistency: ALL' -H 'X-Session: new'
curl $U/v1/kv/shop/json
curl $U/v1/kv/shop/until -X PUT -d soon -H "X-Expires-At: $(($(date +%Y) + 1))-01-01T00:00:00Z" -H 'Content-Encoding: identity' -H 'Prefer: return=representation'
curl "$U/v1/kv/shop/query?ttl=60s&consistency=QUORUM&timeout=2s" -X PUT -d x
curl $U/v1/kv/shop/once -X PUT -d x -H 'Idempotency-Key: 8d1f3a90-0001' -H 'X-Consistency: w=2, dw=1'
curl $U/v1/kv/shop/once -X PUT -d x -H 'Idempotency-Key: 8d1f3a90-0001' -H 'X-Consistency: w=2, dw=1'
curl $U/v1/kv/shop/hello -X PUT -d x -H 'If-None-Match: *'
tag=$(curl $U/v1/kv/shop/hello --head | grep -i ^etag: | cut -d' ' -f2- | tr -d '\r')
context=$(curl $U/v1/kv/shop/hello --head | grep -i ^x-causal-context: | cut -d' ' -f2- | tr -d '\r')
curl $U/v1/kv/shop/hello -H "If-None-Match: $tag"
curl $U/v1/kv/shop/hello -X PUT -d again -H "If-Match: $tag"
curl $U/v1/kv/shop/hello -X PUT -d late -H "X-Causal-Context: $context"
curl $U/v1/kv/shop/hello -X DELETE
curl $U/v1/kv/shop/hello
curl $U/v1/kv64/shop/Li4 -X PUT -d 'two dots'
curl $U/v1/kv64/shop/Li4
curl $U/v1/kv64/shop/Li4 -X DELETE
curl $U/v1/kv/orders -d 'two apples'

# Siblings
curl $U/v1/buckets/cart -X PUT -H 'Content-Type: application/json' -d '{"n":3,"conflicts":"siblings","blindPut":"sibling","consistency":"QUORUM","strict":false,"ttl":0,"siblingsMax":10,"valueBytesMax":1048576}'
curl $U/v1/kv/cart/7 -X PUT -d tea
curl $U/v1/kv/cart/7 -X PUT -d honey
curl $U/v1/kv/cart/7
curl $U/v1/kv/cart/7 -H 'Accept: multipart/mixed'
curl "$U/v1/kv/cart/7?resolve=lww"
curl "$U/v1/kv/cart/7?tombstones=drop"
dot=$(curl $U/v1/kv/cart/7 | sed -n 's/.*"dot":"\([^"]*\)".*/\1/p')
curl "$U/v1/kv/cart/7?dot=$dot"

# Many keys
curl "$U/v1/kv/shop?prefix=j&limit=10&values=1"
curl "$U/v1/kv/shop?start=a&end=z&reverse=1&delimiter=/"
curl "$U/v1/kv/shop?limit=1"
curl $U/v1/kv/shop -H 'Accept: application/x-ndjson'
curl $U/v1/batch -H 'Content-Type: application/json' -d '{"ops":[{"op":"put","bucket":"shop","key":"a","value":"1","ttl":60,"contentType":"text/plain"},{"op":"get","bucket":"shop","key":"a"},{"op":"get","bucket":"shop","key":"nobody"},{"op":"delete","bucket":"shop","keyB64":"YQ"}]}'
curl $U/v1/export/shop
curl "$U/v1/export/shop?after=json"
curl "$U/v1/import/shop?mode=write" -H 'Content-Type: application/x-ndjson' -d '{"key":"b","value":"2","ttl":60,"contentType":"text/plain","meta":{"by":"me"}}'
curl $U/v1/import/shop -H 'Content-Type: application/x-ndjson' -d '{"key":"c","record":{"v":1,"entries":[{"actor":"d6892151e51dc10f00000001","counterMax":9,"values":[{"counter":9,"value":"3"}]}]}}'
curl $U/v1/import/shop -H 'Content-Type: application/x-ndjson' -d '{"key":"d","record":1}'
curl "$U/v1/import/shop?format=csv&key=id&skip-columns=note" --data-binary $'id,name,note\ne,Ann,x\n'
curl --no-buffer "$U/v1/watch/shop?since=0&prefix=json&values=1" | sed '/^data/q'

# CRDTs
curl $U/v1/kv/hits/home -X PATCH -d '{"increment":1}' -H 'Idempotency-Key: 8d1f3a90-0002' -H 'X-TTL: 1h'
curl $U/v1/kv/hits/tags -X PATCH -d '{"add":["new"],"remove":["old"]}' -H 'Prefer: return=minimal'
curl $U/v1/kv/hits/cart -X PATCH -d '{"set":{"name":"Ann"},"increment":{"tea":2},"add":{"tags":["a"]},"delete":["milk"]}'
curl $U/v1/kv/hits/cart
curl $U/v1/kv/shop/json -X PATCH -d '{"increment":1}'
curl $U/v1/batch -H 'Content-Type: application/json' -d '{"ops":[{"op":"patch","bucket":"hits","key":"home","patch":{"increment":1}}]}'
curl $U/v1/export/hits

# Strong buckets
curl $U/v1/buckets/seats -X PUT -H 'Content-Type: application/json' -d '{"strong":true}'
curl $U/v1/kv/seats/12a -X PUT -d ann -H 'If-None-Match: *' -H 'X-TTL: 10m' -H 'X-Consistency: STRONG'
curl $U/v1/kv/seats/12a -X PUT -d bob -H 'If-None-Match: *'
curl $U/v1/kv/seats/12a
curl $U/v1/kv/seats/12a -X PUT -d bob -H 'X-Consistency: ONE'
curl $U/v1/kv/seats/12a -X DELETE

# Caches
curl $U/v1/buckets/pages -X PUT -H 'Content-Type: application/json' -d '{"cache":{"bytesMax":1048576,"policy":"lru"}}'
curl $U/v1/kv/cache/home -X PUT -d page -H 'X-TTL: 10m'
curl $U/v1/kv/cache/home
curl $U/v1/kv/cache
curl $U/v1/caches

# Large values, ranges and dates
head -c 1048577 /dev/zero |
curl $U/v1/kv/media/upload -X PUT --data-binary @- -H 'Content-Type: video/mp4' -H 'Expect:'
curl $U/v1/kv/media/upload --head
curl $U/v1/kv/media/video -H 'Range: bytes=0-9'
curl $U/v1/kv/media/video -H 'Range: bytes=2000000-'
curl $U/v1/kv/shop/json -H 'Range: bytes=0-1' -H 'If-Range: "other"'
curl $U/v1/kv/shop/json -X PUT -d x -H 'If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT'
curl $U/v1/kv/shop/json -H 'If-Modified-Since: Sat, 01 Jan 2000 00:00:00 GMT'
curl "$U/v1/kv/media?values=1"
curl $U/v1/export/media

# Linked and read-only buckets
curl $U/v1/links
curl $U/v1/buckets/linked
curl $U/v1/kv/linked/shared -H 'X-Consistency: LOCAL_QUORUM'
curl $U/v1/kv/archive/new -X PUT -d x

# Clients of other stores
curl $U/redis/app -d '["SET","a","1","EX","60"]'
curl $U/redis/app/get/a
curl $U/redis/app/pipeline -d '[["INCR","a"],["HSET","h","f","v"]]'
curl $U/redis/app/multi-exec -d '[["INCR","a"],["INCR","a"]]'
curl $U/redis/app -d '["EVAL","return redis.call(\"INCR\",KEYS[1])","1","a"]'
curl $U/redis/app -d '["LPUSH","h","x"]'
curl $U/unstorage/app/pages/home -X PUT -d page
curl $U/unstorage/app/pages/home
curl $U/unstorage/app/pages/:
curl $U/unstorage/app/pages/home -X DELETE

# Buckets
curl $U/v1/buckets
curl $U/v1/buckets/cart
curl $U/v1/buckets/cart -X PATCH -H 'Content-Type: application/json' -d '{"ttl":3600}'
curl $U/v1/buckets/cart -X DELETE
curl $U/v1/buckets/empty -X PUT -H 'Content-Type: application/json' -d '{"conflicts":"lww"}'
curl $U/v1/buckets/empty -X DELETE
curl $U/v1/buckets/limited -X PUT -H 'Content-Type: application/json' -d '{"quotaBytes":1048576}'
curl "$U/v1/buckets?complete=1"

# Deletion by prefix, backup and restore
curl "$U/v1/deletions/shop?prefix=q&dry-run=1" -X POST
curl "$U/v1/deletions/shop?prefix=q" -X POST
curl $U/v1/deletions/shop
curl $U/v1/deletions/shop/none
curl "$U/v1/backup/shop?key=json"
curl "$U/v1/restore/restored?until=1" -X PATCH -H 'Content-Type: application/json' -d '{"ttl":60}'
curl $U/v1/admin/backups/export -X POST

# The cluster
curl $U/v1/cluster/findings
curl $U/v1/cluster
curl $U/v1/cluster/nodes
curl $U/v1/cluster/ring
curl "$U/v1/cluster/ring?key=shop/hello"
curl $U/v1/cluster/layout
curl "$U/v1/cluster/scale?min=3&max=5&window=1m"
curl $U/v1/cluster/layout/preview -H 'Content-Type: application/json' -d '{"changes":[{"id":"n1","weight":2}]}'
curl $U/v1/cluster/layout/stage -H 'Content-Type: application/json' -d '{"changes":[{"id":"n1","weight":2}]}'
curl $U/v1/cluster/layout/revert -X POST
curl $U/v1/cluster/nodes/n2/remove -X POST
curl $U/v1/cluster/nodes/n2/replace -H 'Content-Type: application/json' -d '{"with":"n9"}'

# Administration
curl $U/v1/admin/facts
curl $U/v1/admin/settings
curl $U/v1/admin/hints
curl "$U/v1/admin/storage?node=n2"
curl $U/v1/buckets -H 'X-Node: n2'
curl $U/v1/admin/repair
curl $U/v1/admin/repair -X POST
curl $U/v1/admin/scrub
curl $U/v1/admin/scrub -X POST
curl $U/v1/admin/suspects
curl $U/v1/admin/suspects/none/accept -X POST
curl $U/v1/admin/storage
curl $U/v1/admin/flush -X POST
curl $U/v1/admin/compact -X POST
curl $U/v1/admin/snapshot -H 'Content-Type: application/json' -d '{"name":"monday"}'
curl $U/v1/admin/snapshots
curl $U/v1/admin/snapshots/early -X DELETE
curl $U/v1/admin/jobs
curl $U/v1/admin/jobs/repair-1
curl $U/v1/admin/jobs/none
curl --no-buffer $U/v1/admin/live | sed '/^data/q'

# Health, metrics, contract, dashboard
curl $U/
curl $U/healthz
curl $U/readyz
curl "$U/readyz?verbose=1"
curl $U/metrics
curl $U/v1/openapi.json
curl $U/ui

# What is refused
curl $U/v1/nowhere
curl $U/v1/kv/shop/a -X PATCH
curl $U/v1/kv/SHOP/a
curl $U/v1/kv/shop/a -X PUT -d x -H 'X-TTL: soon'
curl $U/v1/batch -H 'Content-Type: application/json' -d '{"ops":'
curl $U/v1/kv/shop/a -H 'Authorization: Bearer nobody'

# Scripts around the program
hutch put shop/cli value --ttl 60s --content-type text/plain --consistency QUORUM --json
hutch get shop/cli --json
hutch list shop --values --json
hutch explain shop/cli --json
hutch patch hits/home '{"increment":1}' --json
hutch links --json
hutch buckets --json
hutch delete shop --prefix c --dry-run --json
hutch status --json
hutch layout --json
hutch snapshot ls --json
hutch config print --json

# The end
curl $U/v1/cluster/layout/apply -H 'Content-Type: application/json' -d '{"version":99}'
curl $U/v1/cluster/nodes/n3/leave -X POST -H 'Content-Type: application/json' -d '{"force":true}'
curl $U/v1/admin/drain -X POST
