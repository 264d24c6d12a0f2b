<?php
// Laravel's Redis cache on phpredis, in database 1 as its default configuration has it.
require "Illuminate/autoload.php";

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Foundation\Application;
use Illuminate\Redis\RedisManager;

function check(string $what, mixed $actual, mixed $expected): void
{
    if ($actual !== $expected) {
        throw new Exception("$what: " . json_encode($actual));
    }
    echo "ok      $what\n";
}

$url = getenv("REDIS_URL") ?: throw new Exception("REDIS_URL is not set");
$node = ["host" => parse_url($url, PHP_URL_HOST), "port" => parse_url($url, PHP_URL_PORT)];
$redis = new RedisManager(new Application(), "phpredis", [
    "default" => $node + ["database" => 0],
    "cache" => $node + ["database" => 1],
]);
$cache = new Repository(new RedisStore($redis, "laravel", "cache"));

echo "Laravel ", Application::VERSION, ", phpredis ", phpversion("redis"), "\n";
$cache->remember("page", 60, fn() => "first");
check("remember", $cache->remember("page", 60, fn() => "second"), "first");
check("add", [$cache->add("once", "a", 60), $cache->add("once", "b", 60)], [true, false]);
check("increment", [$cache->increment("hits"), $cache->increment("hits")], [1, 2]);
$cache->putMany(["a" => "x", "b" => "y"], 60);
check("putMany and many", $cache->many(["a", "b", "c"]), ["a" => "x", "b" => "y", "c" => null]);
$cache->put(str_repeat("k", 300), "long", 60);
check("a key of 300 bytes", $cache->get(str_repeat("k", 300)), "long");

[$lock, $rival] = [$cache->lock("report", 10), $cache->lock("report", 10)];
check("lock", [$lock->get(), $rival->get(), $lock->release(), $rival->get()], [true, false, true, true]);

$cache->tags("people")->put("ann", "Ann", 60);
$tagged = $cache->tags("people")->get("ann");
$cache->tags("people")->flush();
check("tags", [$tagged, $cache->tags("people")->get("ann")], ["Ann", null]);

$redis->set("laravel:kept", "yes");
$cache->flush();
check("flush leaves database 0", [$cache->get("page"), $redis->get("laravel:kept")], [null, "yes"]);
