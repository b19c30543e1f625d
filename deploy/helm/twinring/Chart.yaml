apiVersion: v2
name: twinring
description: A memcached and Redis proxy on each node, with servers that keep their keys through a restart
type: application
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.29.0-0"
keywords: [memcached, redis, cache, proxy]
