// go-redis in Sentinel mode; see ../counters.sh.
package main

import (
	"fmt"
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
	for i := 0; i < 3; i++ {
		go count(client)
	}
	count(client)
}

func count(client *redis.Client) {
	for {
		if number, err := client.Incr(os.Getenv("KEY")).Result(); err != nil {
			log.Print(err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
