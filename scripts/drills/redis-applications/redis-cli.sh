# redis-cli: commands, a transaction, a bulk load, a scan and a subscription.
set -euo pipefail
: "${REDIS_URL:?}" "${OTHER_REDIS_URL:?}"

cli() { redis-cli -u "$REDIS_URL" "$@"; }
other() { redis-cli -u "$OTHER_REDIS_URL" "$@"; }

# check WHAT EXPECTED ACTUAL
check() {
  if [ "$2" = "$3" ]; then echo "ok      $1"; else echo "FAILED  $1: $3" && status=1; fi
}

status=0
redis-cli --version
check "SET, and GET on another node" "OK tea" "$({ cli set cli:drink tea && other get cli:drink; } | xargs)"
check "RESP3" "1 a 1" "$({ cli -3 hset cli:hash a 1 && cli -3 hgetall cli:hash; } | xargs)"
check "MULTI" "OK QUEUED QUEUED 1 2" "$(printf 'MULTI\nINCR cli:n\nINCR cli:n\nEXEC\n' | cli | xargs)"
check "--pipe" "errors: 0, replies: 1000" "$(seq -f 'SET cli:bulk:%g x' 1000 | cli --pipe | tail -n 1)"
check "--scan" 1000 "$(other --scan --pattern 'cli:bulk:*' | wc -l)"
check "--bigkeys" 1 "$(cli --bigkeys | grep -c "^Biggest *hash found .*cli:hash")"
check "-n 2" "OK 0" "$({ cli -n 2 set cli:two x && cli exists cli:two; } | xargs)"

(sleep 1 && cli publish cli:news hello >/dev/null) &
heard="$(timeout 2 redis-cli -u "$OTHER_REDIS_URL" subscribe cli:news | xargs || true)"
check "SUBSCRIBE" "subscribe cli:news 1 message cli:news hello" "$heard"
exit "$status"
