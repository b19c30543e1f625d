<?php
// phpredis, for ../sentinel_load.py. Like a web page, it asks a Sentinel and connects for each write.
function master_address(): array
{
    foreach (explode(' ', getenv('SENTINEL_PORTS')) as $port) {
        try {
            $sentinel = version_compare(phpversion('redis'), '6', '<')
                ? new RedisSentinel('127.0.0.1', (int)$port, 0.5, null, 0, 0.5)
                : new RedisSentinel(['host' => '127.0.0.1', 'port' => (int)$port,
                                     'connectTimeout' => 0.5, 'readTimeout' => 0.5]);
            if ($address = $sentinel->getMasterAddrByName('mymaster')) {
                return $address;
            }
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no Sentinel answers');
}

for ($number = 0; $number < 100000; $number++) {
    try {
        [$host, $port] = master_address();
        $redis = new Redis();
        $redis->connect($host, (int)$port, 5, null, 0, 5);
        $redis->rPush('phpredis', $number) or throw new RedisException($redis->getLastError());
        printf("ok %d %.3f\n", $number, microtime(true));
    } catch (RedisException $error) {
        printf("error %d %.3f %s\n", $number, microtime(true), $error->getMessage());
    }
    usleep(10000);
}
