<?php
// One transaction of phpredis, for `../../redis-failures.ts`.
[, $style, $key, $size] = $argv;
$url = getenv("REDIS_URL");
$redis = new Redis();
$redis->connect(parse_url($url, PHP_URL_HOST), parse_url($url, PHP_URL_PORT));
echo "ready\n";
fgets(STDIN);
try {
    if ($style === "pipeline") {
        $redis->pipeline();
    }
    $redis->multi()->rPush($key, str_repeat("x", (int) $size))->expire($key, 600)->exec();
    if ($style === "pipeline") {
        $redis->ping()->exec();
    }
    echo "ok\n";
} catch (RedisException $error) {
    // A connection that is used again must not hold replies of the pipeline.
    $isInStep = $style !== "pipeline" || $redis->echo("next") === "next";
    echo $isInStep ? "error " : "out of step after ", $error->getMessage(), "\n";
}
