// The twin of task_load.cc for the queue in etcd's own client. It knows only the round work:W:B.
package main

import (
	"bufio"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
)

const payloadBytes = 1000

var (
	added, finished atomic.Int64
	taken           sync.Map // each payload is different
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "task-load-go:", err)
		os.Exit(1)
	}
}

func checked[T any](value T, err error) T {
	check(err)
	return value
}

func connect(endpoint string) *clientv3.Client {
	return checked(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second}))
}

func fill(endpoint, name string, backlog int64) {
	client := connect(endpoint)
	defer client.Close()
	var producers sync.WaitGroup
	for range 64 {
		producers.Go(func() {
			for added.Load()-finished.Load() < backlog {
				check(recipe.NewQueue(client, name).Enqueue(fmt.Sprintf("%0*d", payloadBytes, added.Add(1))))
			}
		})
	}
	producers.Wait()
}

func work(endpoint, name string, isOver *atomic.Bool) {
	client := connect(endpoint)
	defer client.Close()
	for queue := recipe.NewQueue(client, name); !isOver.Load(); finished.Add(1) {
		payload := checked(queue.Dequeue())
		if _, isRepeated := taken.LoadOrStore(payload, true); isRepeated || len(payload) != payloadBytes {
			check(fmt.Errorf("a task came twice, or with a wrong payload"))
		}
	}
}

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: task-load-go NAME SECONDS WARM_UP_SECONDS; see task-load")
		os.Exit(2)
	}
	name := os.Args[1]
	length, warmUp := checked(time.ParseDuration(os.Args[2]+"s")), checked(time.ParseDuration(os.Args[3]+"s"))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		var endpoint string
		var workers, backlog int64
		checked(fmt.Sscanf(lines.Text(), "%s work:%d:%d", &endpoint, &workers, &backlog))
		fill(endpoint, name, backlog)
		var isOver atomic.Bool
		var ended sync.WaitGroup
		for range workers {
			ended.Go(func() { work(endpoint, name, &isOver) })
		}
		time.Sleep(warmUp)
		fmt.Println("begin")
		before, began := finished.Load(), time.Now()
		// On a busy machine, a short round may be over before its first task.
		for time.Sleep(length); finished.Load() == before && time.Since(began) < time.Minute; {
			time.Sleep(length)
		}
		counted, seconds := finished.Load()-before, time.Since(began).Seconds()
		fmt.Println("end")
		isOver.Store(true)
		if counted == 0 || added.Load()-finished.Load() < backlog/2 {
			check(fmt.Errorf("the round has finished no task, or more than half of the backlog"))
		}
		ended.Wait()
		fmt.Printf("work:%d:%d counted=%d rate=%.1f\n", workers, backlog, counted, float64(counted)/seconds)
	}
}
