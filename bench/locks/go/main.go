// The twin of lock_load.cc for etcd's own client and its package concurrency, which has no semaphore.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	warmingUp = iota
	measuring
	over
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "lock-load-go:", err)
		os.Exit(1)
	}
}

func checked[T any](value T, err error) T {
	check(err)
	return value
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

type settings struct {
	endpoints      []string
	name           string
	length, warmUp time.Duration
}

type round struct {
	settings
	contenders int
	puts       bool                 // each turn is a put
	reads      bool                 // each turn is a linearizable read
	writes     bool                 // each holder makes one guarded write
	leaves     bool                 // nobody waits for the answer to an Unlock
	turnsMax   int64                // 0: the time ends the round
	shared     *concurrency.Session // if there is one, each turn locks a new name with it

	phase, holders, lastHolder, turns atomic.Int64
	guardedCount                      atomic.Int64 // read and written in two steps, so only the lock guards it
	hasCounted                        atomic.Bool
}

var names atomic.Int64

func connect(endpoint string) *concurrency.Session {
	client := checked(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second}))
	return checked(concurrency.NewSession(client, concurrency.WithTTL(10)))
}

func disconnect(session *concurrency.Session) {
	session.Close()
	session.Client().Close()
}

// Returns the latencies of the turns that count.
func (r *round) contend(self int, connected *sync.WaitGroup) (latencies []time.Duration) {
	session := r.shared
	if session == nil {
		session = connect(r.endpoints[self%len(r.endpoints)])
		defer disconnect(session)
	}
	mutex := concurrency.NewMutex(session, r.name)
	// A session has one key for each lock, which a late Unlock would delete. So two sessions alternate.
	unlocked := make(chan *concurrency.Mutex, 2)
	if r.leaves {
		second := checked(concurrency.NewSession(session.Client(), concurrency.WithTTL(10)))
		defer second.Close()
		unlocked <- concurrency.NewMutex(second, r.name)
		defer func() { <-unlocked }()
	}
	connected.Done()
	connected.Wait()
	for r.phase.Load() != over && (r.turnsMax == 0 || r.turns.Load() < r.turnsMax) {
		began := time.Now()
		if r.puts || r.reads {
			op := clientv3.OpPut(r.name, "value")
			if r.reads {
				op = clientv3.OpGet(r.name)
			}
			checked(session.Client().Do(context.Background(), op))
			if r.phase.Load() == measuring {
				r.hasCounted.Store(true)
				latencies = append(latencies, time.Since(began))
			}
			continue
		}
		if r.shared != nil {
			mutex = concurrency.NewMutex(session, fmt.Sprint(r.name, "-order-", names.Add(1)))
		}
		check(mutex.Lock(context.Background()))
		if r.holders.Add(1) > 1 && r.shared == nil {
			check(fmt.Errorf("there are more holders than permits"))
		}
		count := r.guardedCount.Load()
		isHandover := r.lastHolder.Swap(int64(self)) != int64(self)
		counts := r.phase.Load() == measuring && (r.contenders == 1 || r.shared != nil || isHandover)
		r.turns.Add(1)
		r.guardedCount.Store(count + 1)
		r.holders.Add(-1)
		if r.writes {
			txn := session.Client().Txn(context.Background()).If(mutex.IsOwner())
			if !checked(txn.Then(clientv3.OpPut(r.name+"-data", "value")).Commit()).Succeeded {
				check(fmt.Errorf("a holder's write was refused"))
			}
		}
		if r.leaves {
			go func(held *concurrency.Mutex) {
				check(held.Unlock(context.Background()))
				unlocked <- held
			}(mutex)
			mutex = <-unlocked
		} else {
			check(mutex.Unlock(context.Background()))
		}
		if counts {
			r.hasCounted.Store(true)
			latencies = append(latencies, time.Since(began))
		}
	}
	return latencies
}

func (r *round) run(text string) {
	var connected, ended sync.WaitGroup
	connected.Add(r.contenders)
	latencies := make([][]time.Duration, r.contenders)
	for i := range r.contenders {
		ended.Go(func() { latencies[i] = r.contend(i, &connected) })
	}
	connected.Wait()
	if r.turnsMax > 0 {
		ended.Wait()
		return
	}
	time.Sleep(r.warmUp)
	fmt.Println("begin")
	cpuBefore, began := cpuTime(), time.Now()
	r.phase.Store(measuring)
	time.Sleep(r.length)
	// On a busy machine, a short round may be over before its first turn.
	for !r.hasCounted.Load() && time.Since(began) < time.Minute {
		time.Sleep(r.length)
	}
	r.phase.Store(over)
	length, cpu := time.Since(began), cpuTime()-cpuBefore
	fmt.Println("end")
	ended.Wait()
	if r.shared == nil && r.guardedCount.Load() != r.turns.Load() {
		check(fmt.Errorf("the shared counter has lost a count"))
	}
	all := slices.Concat(latencies...)
	if len(all) == 0 {
		check(fmt.Errorf("%s: no turn in the measured time", text))
	}
	slices.Sort(all)
	counted := float64(len(all))
	fmt.Printf("%s counted=%d rate=%.1f p50_us=%d p99_us=%d cpu_us=%.1f\n", text, len(all), counted/length.Seconds(),
		all[len(all)/2].Microseconds(), all[len(all)*99/100].Microseconds(), float64(cpu.Microseconds())/counted)
}

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: lock-load-go NAME SECONDS WARM_UP_SECONDS; see lock-load")
		os.Exit(2)
	}
	given := settings{
		name:   os.Args[1],
		length: checked(time.ParseDuration(os.Args[2] + "s")),
		warmUp: checked(time.ParseDuration(os.Args[3] + "s")),
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		endpoints, text, _ := strings.Cut(lines.Text(), " ")
		given.endpoints = strings.Split(endpoints, ",")
		kind, number, _ := strings.Cut(text, ":")
		count, err := strconv.Atoi(number)
		if err != nil || count < 1 || !slices.Contains([]string{"put", "read", "lock", "write", "leave", "names", "age"}, kind) {
			check(fmt.Errorf("'%s' is none of put:N, read:N, lock:N, write:N, leave:N, names:N and age:N", text))
		}
		r := round{settings: given, contenders: count, puts: kind == "put", reads: kind == "read", writes: kind == "write", leaves: kind == "leave"}
		if kind == "age" {
			r.contenders, r.turnsMax = 1, int64(count)
		}
		r.lastHolder.Store(-1)
		if kind == "names" {
			r.shared = connect(given.endpoints[0])
		}
		r.run(text)
		if r.shared != nil {
			disconnect(r.shared)
		}
	}
}
