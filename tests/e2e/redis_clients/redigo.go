// redigo HOST PORT: the steps of test_redis_clients.py.
package main

import (
	"fmt"
	"os"

	"github.com/gomodule/redigo/redis"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	address := os.Args[1] + ":" + os.Args[2]
	c, other := must(redis.Dial("tcp", address)), must(redis.Dial("tcp", address))
	c.Send("MULTI")
	c.Send("INCR", "a")
	c.Send("INCRBY", "b", 2)
	results := must(redis.Ints(c.Do("EXEC")))
	fmt.Println("transaction", results[0], results[1])

	tries := 0
	for done := false; !done; done = must(c.Do("EXEC")) != nil {
		c.Send("WATCH", "a")
		seen := must(redis.Int(c.Do("GET", "a")))
		if tries++; tries == 1 {
			must(other.Do("SET", "a", 10))
		}
		c.Send("MULTI")
		c.Send("SET", "a", seen+1)
	}
	fmt.Println("watch", tries, must(redis.Int(c.Do("GET", "a"))))

	keys := map[string]bool{}
	for cursor, more := 0, true; more; more = cursor != 0 {
		var some []string
		must(redis.Scan(must(redis.Values(c.Do("SCAN", cursor, "MATCH", "*:item"))), &cursor, &some))
		for _, key := range some {
			keys[key] = true
		}
	}
	fmt.Println("scan", len(keys))

	popped := must(redis.Strings(c.Do("BLPOP", "high", "low", 30)))
	fmt.Println("pop", popped[0], popped[1])

	subscriber := redis.PubSubConn{Conn: c}
	subscriber.Subscribe("news")
	for c.Err() == nil {
		if message, ok := subscriber.Receive().(redis.Message); ok {
			fmt.Println("message", string(message.Data))
		}
	}
}
