// Registers an instance, while two goroutines take turns with the lock "deploy". Ctrl-C ends it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func deploy(held context.Context, fence int64) {
	fmt.Println("holding deploy with fence", fence)
	<-held.Done() // Your work goes here. It must stop as soon as the context is done.
	fmt.Println("stopped the work with fence", fence)
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: example ENDPOINT...")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:]})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	var group sync.WaitGroup
	group.Go(func() { Register(ctx, client, "web", "web-1", "10.0.0.7:8080") })
	for range 2 {
		group.Go(func() {
			repeat(ctx, func() error { return WithLock(ctx, client, "deploy", deploy) })
		})
	}
	group.Wait()
}
