// redigo, which sends no handshake, and returns no error for errors in the list of EXEC.
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/gomodule/redigo/redis"
)

var status = 0

func check(what string, holds bool, seen ...interface{}) {
	if holds {
		fmt.Println("ok      redigo:", what)
		return
	}
	fmt.Println("FAILED  redigo:", what, seen)
	status = 1
}

func dial(variable string) redis.Conn {
	connection, err := redis.DialURL(os.Getenv(variable))
	if err != nil {
		panic(err)
	}
	return connection
}

// transaction sends the commands as redigo's manual does, and returns the error of EXEC.
func transaction(connection redis.Conn, commands ...[]interface{}) error {
	for _, words := range append([][]interface{}{{"MULTI"}}, commands...) {
		if err := connection.Send(words[0].(string), words[1:]...); err != nil {
			panic(err)
		}
	}
	_, err := connection.Do("EXEC")
	return err
}

func main() {
	type command = []interface{}
	client, other := dial("REDIS_URL"), dial("OTHER_REDIS_URL")

	err := transaction(client, command{"INCR", "go:n"}, command{"EXPIRE", "go:n", 60})
	count, readErr := redis.Int(other.Do("GET", "go:n"))
	check("MULTI on one key", err == nil && count == 1, err, count, readErr)

	err = transaction(client, command{"HSET", "go:record", "name", "Ann"}, command{"SADD", "go:index", "Ann"})
	count, readErr = redis.Int(client.Do("DEL", "go:record", "go:index"))
	if os.Getenv("MULTI_KEY") == "split" {
		check("MULTI on two keys runs with split", err == nil && count == 2, err, count, readErr)
	} else {
		isRefused := err != nil && strings.HasPrefix(err.Error(), "CROSSSLOT")
		check("MULTI on two keys is refused", isRefused && readErr == nil && count == 0, err, count, readErr)
	}

	half := strings.Repeat("x", 600_000)
	if _, err = client.Do("SADD", "go:full", "a"+half); err != nil {
		panic(err)
	}
	err = transaction(client, command{"SADD", "go:full", "b" + half}, command{"EXPIRE", "go:full", 60})
	count, readErr = redis.Int(other.Do("SCARD", "go:full"))
	check("an EXEC that stores nothing returns an error", err != nil && count == 1, err, count, readErr)
	os.Exit(status)
}
