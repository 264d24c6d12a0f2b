// One transaction of redigo, for `../../redis-failures.ts`.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	style, key := os.Args[1], os.Args[2]
	size, err := strconv.Atoi(os.Args[3])
	must(err)
	connection, err := redis.DialURL(os.Getenv("REDIS_URL"))
	must(err)
	fmt.Println("ready")
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	must(err)
	send := connection.Send
	if style == "await" {
		send = func(name string, words ...interface{}) error {
			_, err := connection.Do(name, words...)
			return err
		}
	}
	must(send("MULTI"))
	must(send("RPUSH", key, strings.Repeat("x", size)))
	must(send("EXPIRE", key, 600))
	if _, err = connection.Do("EXEC"); err != nil {
		fmt.Println("error", err)
	} else {
		fmt.Println("ok")
	}
}
