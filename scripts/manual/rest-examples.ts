/** One example for each call that people make by hand, as docs/reference/rest.md shows them in this order and its test runs them. */
export const EXAMPLES: Readonly<Record<string, string>> = {
  "GET /v1/kv/{bucket}/{key}": `
$ curl -X PUT localhost:7001/v1/kv/demo/hello -d 'world'

$ curl localhost:7002/v1/kv/demo/hello
world

$ curl 'localhost:7002/v1/kv/demo/hello?consistency=ONE'
world

$ curl 'localhost:7002/v1/kv/demo/hello?explain=1'
{"key":"hello","partition":254,"owners":[...],"fallbacks":[],"equal":true}
`,
  "PUT /v1/kv/{bucket}/{key}": `
$ curl -i -X PUT localhost:7001/v1/kv/demo/greeting -d '{"en":"hello"}' -H 'Content-Type: application/json' -H 'X-TTL: 2h' -H 'X-Meta-Author: Ann'
HTTP/1.1 204 No Content
...

$ curl -X PUT localhost:7001/v1/kv/demo/greeting -d 'hi' -H 'If-None-Match: *'
{"etag":"...","context":"...","type":"urn:hutch:problem:precondition-failed","title":"Precondition failed","status":412,...}

$ curl -X PUT localhost:7001/v1/kv64/demo/Li4 -d 'the key is two dots'
`,
  "PATCH /v1/kv/{bucket}/{key}": `
$ curl -X PATCH localhost:7001/v1/kv/hits/home -d '{"increment":1}'
1

$ curl -X PATCH localhost:7002/v1/kv/carts/7 -d '{"increment":{"tea":2,"honey":1},"delete":["milk"]}'
{"honey":1,"tea":2}

$ curl -X PATCH localhost:7002/v1/kv/carts/7 -d '{"replace":{"tea":1}}'
{"tea":1}

$ curl -X PATCH localhost:7003/v1/kv/tags/home -d '{"add":["new","sale"],"remove":["old"]}'
["new","sale"]
`,
  "DELETE /v1/kv/{bucket}/{key}": `
$ curl -i -X DELETE localhost:7001/v1/kv/demo/greeting
HTTP/1.1 204 No Content
...
`,
  "POST /v1/kv/{bucket}": `
$ curl -i -X POST localhost:7001/v1/kv/orders -d 'two apples'
HTTP/1.1 201 Created
...
Location: /v1/kv/orders/...
...
`,
  "GET /v1/kv/{bucket}": `
$ curl 'localhost:7001/v1/kv/demo?limit=10&values=1' --url-query prefix=h
{"keys":[{"key":"hello",...,"value":"world"...}],"prefixes":[],"cursor":"","complete":true,"partial":false}
`,
  "POST /v1/batch": `
$ curl localhost:7001/v1/batch -H 'Content-Type: application/json' -d '{"ops":[{"op":"put","bucket":"demo","key":"a","value":"1"},{"op":"get","bucket":"demo","key":"hello"}]}'
{"results":[{"status":204,...},{"status":200,...}]}
`,
  "GET /v1/export/{bucket}": `
$ curl -s localhost:7001/v1/export/demo > demo.ndjson
`,
  "POST /v1/import/{bucket}": `
$ curl localhost:7001/v1/import/copy -H 'Content-Type: application/x-ndjson' --data-binary @demo.ndjson
{"imported":4,"failed":0,"errors":[]}

$ printf 'key,value,ttl\\napple,red,60\\npear,green,1h\\n' | curl localhost:7001/v1/import/fruit --data-binary @-
{"imported":2,"failed":0,"errors":[]}
`,
  "POST /v1/deletions/{bucket}": `
$ curl -X PUT localhost:7001/v1/kv/people/USER%231%23name -d Ann

$ curl -X PUT localhost:7001/v1/kv/people/USER%232%23name -d Bob

$ curl -X POST 'localhost:7001/v1/deletions/people?dry-run=1' --url-query 'prefix=USER#1#'
{"count":1,"exact":true,"sample":[{"key":"USER#1#name"}]}

$ curl -X POST 'localhost:7001/v1/deletions/people?dry-run=1' -G --data-urlencode 'prefix=USER#2#'
{"count":1,"exact":true,"sample":[{"key":"USER#2#name"}]}
`,
  "GET /v1/watch/{bucket}": `
$ curl -sN 'localhost:7001/v1/watch/demo?since=10m&prefix=hello' -H 'Accept: application/x-ndjson' 2>/dev/null | head -3
{"id":"..."}
{"key":"hello",...,"size":5,"expiresAt":null,"siblings":1}
{"ready":true}
`,
  "GET /v1/buckets": `
$ curl localhost:7001/v1/buckets
{"buckets":[...]}
`,
  "PUT /v1/buckets/{bucket}": `
$ curl -X PUT localhost:7001/v1/buckets/cart -H 'Content-Type: application/json' -d '{"blindPut":"sibling","siblingsMax":10}'
{"n":3,"conflicts":"siblings","blindPut":"sibling","consistency":"QUORUM","strict":false,"strong":false,"cache":null,"ttl":0,"siblingsMax":10,"valueBytesMax":1048576,"links":[],"readOnly":false,"kindChosen":false}

$ curl -X PUT localhost:7001/v1/kv/cart/7 -d 'tea, honey'

$ curl -X PUT localhost:7001/v1/kv/cart/7 -d 'tea, sugar'

$ curl localhost:7001/v1/kv/cart/7
{"context":"...","siblings":[{"dot":...},{"dot":...}]}
`,
  "GET /v1/cluster": `
$ curl localhost:7001/v1/cluster
{"name":"hutch",...,"layoutVersion":1,"q":256,"n":3,"nodes":{"up":3,"suspect":0,"down":0},"partitions":{"serving":256,"syncing":0}}
`,
  "GET /v1/cluster/ring": `
$ curl 'localhost:7001/v1/cluster/ring?key=demo/hello'
{"key":"hello","partition":254,"owners":["n2","n1","n3"],"fallbacks":[]}
`,
  "POST /v1/cluster/layout/preview": `
$ curl localhost:7001/v1/cluster/layout/preview -H 'Content-Type: application/json' -d '{"changes":[{"id":"n1","weight":2}]}'
...
`,
  "GET /v1/admin/hints": `
$ curl localhost:7001/v1/admin/hints
{"targets":[]}
`,
  "POST /v1/admin/repair": `
$ curl -X POST 'localhost:7001/v1/admin/repair?node=n2'
{"id":"repair-1.n2"}

$ curl localhost:7001/v1/admin/jobs/repair-1.n2
{"id":"repair-1.n2","kind":"repair","state":...}
`,
};
