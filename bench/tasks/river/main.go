// The twin of task_load.cc for River on PostgreSQL. It knows only the round threads:W:B. PostgreSQL's
// usual variables, such as PGUSER, say how to log in.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

const (
	payloadBytes = 1000
	// The shortest that River accepts. Its default of 100 ms lets each worker run ten jobs a second.
	fetchCooldown = time.Millisecond
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "task-load-river:", err)
		os.Exit(1)
	}
}

func checked[T any](value T, err error) T {
	check(err)
	return value
}

type task struct {
	Payload string `json:"payload"`
}

func (task) Kind() string { return "task" }

type worker struct {
	river.WorkerDefaults[task]
	taken sync.Map // by the job's id
}

func (w *worker) Work(_ context.Context, job *river.Job[task]) error {
	if _, isRepeated := w.taken.LoadOrStore(job.ID, true); isRepeated || len(job.Args.Payload) != payloadBytes {
		check(errors.New("a task came twice, or with a wrong payload"))
	}
	return nil
}

// Lets the workers raise `finished`, and returns by how much, and in how many seconds. It ends early
// if `finished` gets to `limit`.
func runFor(length time.Duration, finished *atomic.Int64, limit int64) (int64, float64) {
	before, began := finished.Load(), time.Now()
	// On a busy machine, a short round may be over before its first task.
	for finished.Load() == before || (time.Since(began) < length && finished.Load() < limit) {
		if time.Since(began) > length+time.Minute {
			check(errors.New("no task in a minute"))
		}
		time.Sleep(5 * time.Millisecond)
	}
	return finished.Load() - before, time.Since(began).Seconds()
}

func runRound(endpoint, name string, threads, backlog int64, length, warmUp time.Duration) {
	pool := checked(pgxpool.New(ctx, fmt.Sprintf("postgres://%s/postgres?sslmode=disable&pool_max_conns=%d", endpoint, threads+4)))
	defer pool.Close()
	driver := riverpgxv5.New(pool)
	checked(checked(rivermigrate.New(driver, nil)).Migrate(ctx, rivermigrate.DirectionUp, nil))
	workers := river.NewWorkers()
	river.AddWorker(workers, &worker{})
	client := checked(river.NewClient(driver, &river.Config{
		FetchCooldown: fetchCooldown,
		Queues:        map[string]river.QueueConfig{name: {MaxWorkers: int(threads)}},
		Workers:       workers,
	}))

	jobs := make([]river.InsertManyParams, backlog)
	for i := range jobs {
		jobs[i] = river.InsertManyParams{Args: task{strings.Repeat("x", payloadBytes)}, InsertOpts: &river.InsertOpts{Queue: name}}
	}
	checked(client.InsertManyFast(ctx, jobs))
	checked(pool.Exec(ctx, "VACUUM ANALYZE river_job"))

	// River stores completions in batches, after Work has returned. The event follows that commit.
	completions, unsubscribe := client.SubscribeConfig(&river.SubscribeConfig{
		ChanSize: int(backlog), Kinds: []river.EventKind{river.EventKindJobCompleted}})
	var finished atomic.Int64
	var counter sync.WaitGroup
	counter.Go(func() {
		for range completions {
			finished.Add(1)
		}
	})
	check(client.Start(ctx))
	runFor(warmUp, &finished, backlog/8)
	fmt.Println("begin")
	counted, seconds := runFor(length, &finished, backlog/2)
	fmt.Println("end")
	check(client.Stop(ctx))
	unsubscribe()
	counter.Wait()

	var completed, available int64
	check(pool.QueryRow(ctx, `SELECT count(*) FILTER (WHERE state = 'completed'), count(*) FILTER (WHERE state = 'available')
		FROM river_job`).Scan(&completed, &available))
	if completed != finished.Load() || completed+available != backlog {
		check(errors.New("the table's counts differ from what the workers have done"))
	}
	// This leaves PostgreSQL nothing to write or to clean up while another system is measured.
	checked(pool.Exec(ctx, "TRUNCATE river_job CASCADE; CHECKPOINT"))
	fmt.Printf("threads:%d:%d counted=%d rate=%.1f\n", threads, backlog, counted, float64(counted)/seconds)
}

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: task-load-river NAME SECONDS WARM_UP_SECONDS; see task-load")
		os.Exit(2)
	}
	length, warmUp := checked(time.ParseDuration(os.Args[2]+"s")), checked(time.ParseDuration(os.Args[3]+"s"))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		var endpoint string
		var threads, backlog int64
		checked(fmt.Sscanf(lines.Text(), "%s threads:%d:%d", &endpoint, &threads, &backlog))
		runRound(endpoint, os.Args[1], threads, backlog, length, warmUp)
	}
}
