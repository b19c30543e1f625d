<?php
// Laravel's cache and queue, with the databases of its default configuration: the queue in 0, the cache
// in 1. The queue's name has a hash tag, as for any sharded Redis.

foreach (['Cache', 'Container', 'Queue', 'Redis', 'Support'] as $part) {
    require_once "Illuminate/$part/autoload.php";
}

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;

function check(bool $good, string $what): void
{
    if (!$good) {
        throw new RuntimeException($what);
    }
}

class Jobs
{
    public static array $done = [];

    public function handle($job, array $data): void
    {
        self::$done[] = $data[0];
        if ($data[0] === 'twice' && $job->attempts() === 1) {
            $job->release();
        } else {
            $job->delete();
        }
    }
}

$url = parse_url(getenv('REDIS_URL'));
$server = ['host' => $url['host'], 'port' => $url['port']];
$app = new Container();
$redis = new RedisManager($app, 'phpredis', ['default' => $server + ['database' => 0],
                                             'cache' => $server + ['database' => 1]]);

$cache = new Repository(new RedisStore($redis, 'shop_cache:', 'cache'));
$cache->put('a', [1, 2], 60);
check($cache->get('a') === [1, 2] && $cache->get('b', 'none') === 'none', 'get');
check($cache->remember('b', 60, fn () => 'made') === 'made' && $cache->get('b') === 'made', 'remember');
check($cache->add('c', 'x', 60) && !$cache->add('c', 'y', 60), 'add');
check($cache->increment('n', 5) == 5 && $cache->decrement('n') == 4, 'increment');
$many = array_combine(array_map(fn ($i) => "k$i", range(1, 50)), range(1, 50));
$cache->putMany($many, 60);
check($cache->many(array_keys($many)) == $many, 'many');
check($cache->pull('c') === 'x' && !$cache->has('c'), 'pull');
$cache->tags(['people', 'artists'])->put('john', 'j', 60);
$cache->tags(['people'])->put('anne', 'a', 60);
$cache->tags('artists')->flush();
check($cache->tags(['people', 'artists'])->get('john') === null, 'flushed by tag');
check($cache->tags(['people'])->get('anne') === 'a', 'another tag');
$lock = $cache->lock('work', 10);
check($lock->get() && !$cache->lock('work', 10)->get() && $lock->release(), 'lock');
check($cache->lock('work', 10)->block(1, fn () => true), 'the lock is free');

$queue = new RedisQueue($redis, '{default}', 'default', 60, 1);
$queue->setContainer($app);
$queue->setConnectionName('redis');
foreach (['one', 'two', 'twice'] as $name) {
    $queue->push('Jobs@handle', [$name]);
}
$queue->later(1, 'Jobs@handle', ['later']);
check($queue->size() === 4, 'size');
for ($i = 0; $i < 20 && count(Jobs::$done) < 5; $i++) {
    $job = $queue->pop();
    if ($job) {
        $job->fire();
    }
}
sort(Jobs::$done);
check(Jobs::$done === ['later', 'one', 'twice', 'twice', 'two'] && $queue->size() === 0,
      'jobs: ' . implode(' ', Jobs::$done));

$redis->connection('default')->set('stays', 'yes');
if (!getenv('KEYS_MOVE')) { // FLUSHDB is refused meanwhile
    $cache->flush();
    check($cache->get('a') === null && $redis->connection('default')->get('stays') === 'yes', 'flush');
}
echo "ok\n";
