<?php
// phpredis.php PORT...: counts at the master, and reads the count at a replica. Like a web page, it
// asks a Sentinel each time.
function connect(string $host, string $port): Redis
{
    $redis = new Redis();
    $redis->connect($host, (int)$port);
    return $redis;
}

for ($i = 0; $i < 6000; $i++) {
    try {
        $port = (int)$argv[1 + $i % ($argc - 1)];
        $sentinel = version_compare(phpversion('redis'), '6', '<')
            ? new RedisSentinel('127.0.0.1', $port)
            : new RedisSentinel(['host' => '127.0.0.1', 'port' => $port]);
        connect(...$sentinel->getMasterAddrByName('mymaster'))->incr('count');
        $replicas = array_filter($sentinel->slaves('mymaster'), fn ($r) => $r['flags'] === 'slave');
        $replica = reset($replicas);
        echo 'read ', connect($replica['ip'], $replica['port'])->get('count'), "\n";
    } catch (RedisException $error) {
        echo 'error ', $error->getMessage(), "\n";
    }
    usleep(50000);
}
