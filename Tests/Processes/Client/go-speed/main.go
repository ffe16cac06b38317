// main.go: the load of `trials speed`, with etcd's Go client.
//
//	go-speed ENDPOINT put|get TASKS CALLS_OF_EACH
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	etcd := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
	tasks, each, value := must(strconv.Atoi(os.Args[3])), must(strconv.Atoi(os.Args[4])), strings.Repeat("v", 256)
	var group sync.WaitGroup
	for task := 0; task < tasks; task++ {
		group.Add(1)
		go func(task int) {
			defer group.Done()
			for call := 0; call < each; call++ {
				if key := fmt.Sprint("key", task); os.Args[2] == "put" {
					must(etcd.Put(context.Background(), key, value))
				} else {
					must(etcd.Get(context.Background(), key))
				}
			}
		}(task)
	}
	group.Wait()
}
