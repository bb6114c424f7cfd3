package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	ttl = 10 * time.Second
	// The work has the rest of the TTL to stop.
	trustedFor     = 8 * time.Second
	requestTimeout = 2 * time.Second
	drainTime      = 3 * time.Second
)

// A lease whose context ends before the cluster can let the lease expire.
type lease struct {
	client *clientv3.Client
	id     clientv3.LeaseID
	alive  context.Context
	lose   context.CancelCauseFunc
}

func withLease(client *clientv3.Client, use func(lease) error) error {
	alive, lose := context.WithCancelCause(context.Background())
	defer lose(nil)
	expiry := time.AfterFunc(trustedFor, func() { lose(errors.New("the lease was not renewed in time")) })
	defer expiry.Stop()
	granted, err := client.Grant(alive, int64(ttl.Seconds()))
	if err != nil {
		return err
	}
	go repeat(alive, func() error {
		// The time counts from the request, because the answer may have been under way for long.
		sent := time.Now()
		request, cancel := context.WithTimeout(alive, requestTimeout)
		defer cancel()
		_, err := client.KeepAliveOnce(request, granted.ID)
		if err == nil {
			expiry.Reset(trustedFor - time.Since(sent))
		}
		return err
	})
	defer func() {
		request, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		_, _ = client.Revoke(request, granted.ID) // If this fails, the lease expires.
	}()
	err = use(lease{client, granted.ID, alive, lose})
	return errors.Join(err, context.Cause(alive))
}

// Reads the key once a second, and gives the lease up if somebody has deleted the key.
func (l lease) dependOn(key string) {
	go repeat(l.alive, func() error {
		request, cancel := context.WithTimeout(l.alive, requestTimeout)
		defer cancel()
		read, err := l.client.Get(request, key)
		if err == nil && len(read.Kvs) == 0 {
			l.lose(fmt.Errorf("%s has been deleted", key))
		}
		return err
	})
}

// WithLock waits for the lock, and calls work. The work's context ends if the lock is lost.
// Each call has a lease of its own, because all users of one lease would get the lock together.
func WithLock(ctx context.Context, client *clientv3.Client, name string, work func(context.Context, int64)) error {
	return withLease(client, func(l lease) error {
		held, cancel := context.WithCancel(l.alive)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		session, err := concurrency.NewSession(client, concurrency.WithLease(l.id), concurrency.WithContext(l.alive))
		if err != nil {
			return err
		}
		mutex := concurrency.NewMutex(session, name)
		// In an outage, a cancelled Lock does not return until it has deleted its key.
		locked := make(chan error, 1)
		go func() { locked <- mutex.Lock(held) }()
		select {
		case err = <-locked:
		case <-held.Done():
			err = held.Err()
		}
		if err != nil {
			return err
		}
		read, err := client.Get(held, mutex.Key())
		if err != nil {
			return err
		}
		if len(read.Kvs) == 0 {
			return errors.New("the lock was broken")
		}
		l.dependOn(mutex.Key())
		work(held, read.Kvs[0].CreateRevision)
		return nil
	})
}

// Register keeps the instance listed until ctx ends, and then drains it. Serve until it returns.
func Register(ctx context.Context, client *clientv3.Client, service, id, address string) {
	key := "+svc/" + service + "/" + id + "/instance"
	announce := func(l lease, status string) error {
		_, err := client.Put(l.alive, key, "address="+address+"\nstatus="+status+"\n", clientv3.WithLease(l.id))
		return err
	}
	repeat(ctx, func() error {
		return withLease(client, func(l lease) error {
			if err := announce(l, "up"); err != nil {
				return err
			}
			l.dependOn(key)
			select {
			case <-l.alive.Done():
				return nil
			case <-ctx.Done():
				defer time.Sleep(drainTime)
				return announce(l, "draining")
			}
		})
	})
}

// Calls step with pauses of a second until ctx ends.
func repeat(ctx context.Context, step func() error) {
	for ctx.Err() == nil {
		if err := step(); err != nil && ctx.Err() == nil {
			log.Print(err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}
