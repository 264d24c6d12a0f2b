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
	key := os.Args[1]
	size, err := strconv.Atoi(os.Args[2])
	must(err)
	connection, err := redis.DialURL(os.Getenv("REDIS_URL"))
	must(err)
	fmt.Println("ready")
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	must(err)
	must(connection.Send("MULTI"))
	must(connection.Send("RPUSH", key, strings.Repeat("x", size)))
	must(connection.Send("EXPIRE", key, 600))
	if _, err = connection.Do("EXEC"); err != nil {
		fmt.Println("error", err)
	} else {
		fmt.Println("ok")
	}
}
