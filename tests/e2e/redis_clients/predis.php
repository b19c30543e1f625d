<?php
// predis.php HOST PORT: the steps of test_redis_clients.py.
error_reporting(E_ALL & ~E_DEPRECATED); // Debian's Predis is older than its PHP
require "Predis/Autoloader.php";
Predis\Autoloader::register();
$url = "tcp://$argv[1]:$argv[2]";
[$c, $other] = [new Predis\Client($url), new Predis\Client($url)];
echo "transaction ", implode(" ", $c->transaction()->incr("a")->incrby("b", 2)->execute()), "\n";
$tries = 0;
$c->transaction(["cas" => true, "watch" => "a", "retry" => 5], function ($t) use ($other, &$tries) {
    $seen = $t->get("a");
    if (++$tries == 1) $other->set("a", 10);
    $t->multi();
    $t->set("a", $seen + 1);
});
echo "watch $tries ", $c->get("a"), "\n";
$keys = iterator_to_array(new Predis\Collection\Iterator\Keyspace($c, "*:item"));
echo "scan ", count(array_unique($keys)), "\n";
echo "pop ", implode(" ", $c->blpop(["high", "low"], 30)), "\n";
foreach ($c->pubSubLoop(["subscribe" => "news"]) as $m) {
    if ($m->kind == "message") echo "message $m->payload\n";
}
