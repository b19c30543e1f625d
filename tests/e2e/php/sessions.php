<?php
// sessions.php URL NAME: counts the page views of 200 visitors in their sessions, until it is ended.
// Like a web page, each view has a connection of its own. For each view it prints "saved", or
// "error TEXT". It prints "lost TEXT" if a session lacks a view that was saved.
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', $argv[1]);
ini_set('session.use_cookies', '0');
ini_set('session.cache_limiter', '');
// A failed write of a session is only a warning.
set_error_handler(function (int $level, string $text) use (&$error) {
    $error ??= $text;
});

$saved = array_fill(0, 200, 0);
for ($view = 0; ; $view++) {
    $visitor = $view % count($saved);
    $error = null;
    try {
        session_id("$argv[2]-$visitor");
        if (session_start()) {
            $views = $_SESSION['views'] ?? 0;
            if ($views < $saved[$visitor]) {
                fwrite(STDOUT, "lost: visitor $visitor has $views views, not $saved[$visitor]\n");
            }
            $_SESSION['views'] = $views + 1;
            session_write_close();
        }
    } catch (RedisException $exception) {
        $error = $exception->getMessage();
        session_abort();
    }
    if ($error === null) {
        $saved[$visitor] = $views + 1;
    }
    // After an echo, PHP would start no further session.
    fwrite(STDOUT, $error === null ? "saved\n" : "error $error\n");
    usleep(10000);
}
