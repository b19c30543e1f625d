<?php
// phpredis.php HOST PORT: the steps of test_redis_clients.py.
[$c, $other] = [new Redis(), new Redis()];
$c->connect($argv[1], (int)$argv[2]);
$other->connect($argv[1], (int)$argv[2]);
echo "transaction ", implode(" ", $c->multi()->incr("a")->incrBy("b", 2)->exec()), "\n";
$tries = 0;
do {
    $c->watch("a");
    $seen = $c->get("a");
    if (++$tries == 1) $other->set("a", 10);
} while (!$c->multi()->set("a", $seen + 1)->exec());
echo "watch $tries ", $c->get("a"), "\n";
$c->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
for ($cursor = null, $keys = []; $some = $c->scan($cursor, "*:item");) $keys += array_flip($some);
echo "scan ", count($keys), "\n";
echo "pop ", implode(" ", $c->blPop(["high", "low"], 30)), "\n";
$c->subscribe(["news"], fn($c, $channel, $text) => print("message $text\n"));
