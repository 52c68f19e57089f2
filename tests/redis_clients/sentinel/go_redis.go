// go-redis in Sentinel mode; see ../sentinel.sh.
package main

import (
	"log"
	"os"
	"strings"
	"time"

	"gopkg.in/redis.v5"
)

func main() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
	})
	for {
		if err := client.Incr(os.Getenv("KEY")).Err(); err != nil {
			log.Print(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
