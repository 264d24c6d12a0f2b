<?php
// One transaction of phpredis, for `../../redis-failures.ts`.
const TRIES_MAX = 5;
[, $major, $style, $key, $size] = $argv;
if (!str_starts_with(phpversion("redis"), "$major.")) {
    exit("phpredis $major is needed, not " . phpversion("redis") . "\n");
}
$url = getenv("REDIS_URL");
$redis = new Redis();
$redis->connect(parse_url($url, PHP_URL_HOST), parse_url($url, PHP_URL_PORT));
$push = fn () => $redis->multi()->rPush($key, str_repeat("x", (int) $size))->expire($key, 600)->exec();
if ($style === "watch") {
    $redis->watch($key);
}
echo "ready\n";
fgets(STDIN);
try {
    if ($style === "pipeline") {
        $redis->pipeline();
        $push()->ping()->exec();
    } elseif ($style === "watch") {
        // `false` stands for a conflict.
        for ($tries = 1; $push() === false && $tries < TRIES_MAX; $tries++) {
            $redis->watch($key);
        }
    } else {
        $push();
    }
    echo "ok\n";
} catch (RedisException $error) {
    // A connection that is used again must not hold replies of the pipeline. The manual asks phpredis 6 to close it.
    if ($style === "pipeline" && $major === "6") {
        $redis->close();
    }
    $isInStep = $style !== "pipeline" || $redis->echo("next") === "next";
    echo $isInStep ? "error " : "out of step after ", $error->getMessage(), "\n";
}
