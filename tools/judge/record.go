package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"
	"unsafe"

	"go.uber.org/zap"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

const (
	leaseTTL     = 7200 // longer than any run: the model has no expiry
	watchTimeout = 500 * time.Millisecond
)

type recorder struct {
	lg        *zap.Logger
	endpoints []string
	tls       *tls.Config
	ids       identity.Provider
	set       *client.ClientSet
	prefix    string
}

func newRecorder(lg *zap.Logger, endpoints []string, cert, key, cacert string) (*recorder, error) {
	r := &recorder{lg: lg, endpoints: endpoints, ids: identity.NewIDProvider()}
	if cert != "" || cacert != "" {
		info := transport.TLSInfo{CertFile: cert, KeyFile: key, TrustedCAFile: cacert}
		var err error
		if r.tls, err = info.ClientConfig(); err != nil {
			return nil, err
		}
	}
	now := time.Now()
	r.set = client.NewSet(r.ids, now)
	r.prefix = fmt.Sprintf("judge-%x/", now.UnixNano())
	return r, nil
}

func (r *recorder) plain(endpoints []string) (*clientv3.Client, error) {
	// By default gRPC waits up to two minutes to connect again, and misses a member's first answers after a fault.
	soon := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 3 * time.Second}
	soon.Backoff.MaxDelay = time.Second
	return clientv3.New(clientv3.Config{
		DialOptions:          []grpc.DialOption{grpc.WithConnectParams(soon)},
		Endpoints:            endpoints,
		TLS:                  r.tls,
		Logger:               zap.NewNop(),
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: time.Second,
	})
}

// client returns a RecordingClient that speaks TLS. etcd's constructor takes no
// TLS configuration, so the connection inside the recorder is exchanged.
func (r *recorder) client(endpoints ...string) (*client.RecordingClient, error) {
	rc, err := r.set.NewClient(endpoints)
	if err != nil {
		return nil, err
	}
	own, err := r.plain(endpoints)
	if err != nil {
		return nil, err
	}
	f := reflect.ValueOf(rc).Elem().FieldByName("client")
	inner := (**clientv3.Client)(unsafe.Pointer(f.UnsafeAddr()))
	(*inner).Close()
	*inner = own
	return rc, nil
}

func (r *recorder) record(recording context.Context, out string, duration, settle time.Duration, qps float64, clients int, keep bool) error {
	began := time.Now()
	ctx := context.Background()
	all, err := r.client(r.endpoints...)
	if err != nil {
		return err
	}
	// The history has to begin with a read of the empty key space.
	start, err := retry(time.Minute, func(c context.Context) (*clientv3.GetResponse, error) { return all.Get(c, r.prefix) })
	if err != nil {
		return fmt.Errorf("first read: %w", err)
	}
	m := meta{Endpoints: r.endpoints, Prefix: r.prefix, StartRevision: start.Header.Revision}

	final := make(chan struct{})
	var last int64
	watchCtx, stopWatch := context.WithCancel(ctx)
	defer stopWatch()
	var watchers sync.WaitGroup
	behind := make([]string, len(r.endpoints))
	for i, e := range r.endpoints {
		c, err := r.client(e)
		if err != nil {
			return err
		}
		watchers.Go(func() {
			if got := r.watchAll(watchCtx, c, m.StartRevision, final, &last); got < last {
				behind[i] = fmt.Sprintf("%s: %d of %d", e, got, last)
			}
		})
	}

	trafficCtx, stop := context.WithTimeout(recording, duration)
	defer stop()
	limiter := rate.NewLimiter(rate.Limit(qps), clients)
	keys := newKeyPool(r.prefix)
	var traffic sync.WaitGroup
	for i := range clients {
		eps := r.endpoints
		if i >= clients/4 {
			eps = []string{r.endpoints[i%len(r.endpoints)]}
		}
		c, err := r.client(eps...)
		if err != nil {
			return err
		}
		traffic.Go(func() { r.requests(trafficCtx, c, limiter, keys) })
	}
	for _, e := range r.endpoints {
		c, err := r.client(e)
		if err != nil {
			return err
		}
		traffic.Go(func() { r.shortWatches(trafficCtx, c, limiter) })
	}
	traffic.Wait()

	// Validation requires that the last write succeeds.
	time.Sleep(time.Second)
	end, err := retry(2*time.Minute, func(c context.Context) (*clientv3.PutResponse, error) {
		return all.Put(c, r.prefix+"tombstone", fmt.Sprint(r.ids.NewRequestID()))
	})
	if err != nil {
		return fmt.Errorf("last write: %w", err)
	}
	m.EndRevision, last = end.Header.Revision, end.Header.Revision
	close(final)
	late := time.AfterFunc(settle, stopWatch)
	watchers.Wait()
	late.Stop()
	m.WatchersBehind = slices.DeleteFunc(behind, func(s string) bool { return s == "" })

	c, err := r.plain(r.endpoints)
	if err != nil {
		return err
	}
	defer c.Close()
	m.HashKV = r.hashKV(c, m.EndRevision, settle)
	db := filepath.Join(out, "etcd.db")
	if err := r.snapshot(m.EndRevision, db, settle); err != nil {
		r.lg.Error("No snapshot: only linearizability can be judged without -wal", zap.Error(err))
		os.Remove(db)
	}

	reports := r.set.Reports()
	test, err := report.NewTestReport(r.lg, filepath.Join(out, "report"), nil, &report.TrafficDetail{})
	if err != nil {
		return err
	}
	test.SetClientReports(reports)
	if err := test.SaveEtcdData(); err != nil {
		return err
	}
	if !keep {
		r.cleanUp(c, reports)
	}
	m.RecordSeconds = time.Since(began).Seconds()
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, "meta.json"), data, 0o644)
}

func retry[T any](limit time.Duration, f func(context.Context) (T, error)) (resp T, err error) {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		resp, err = f(ctx)
		cancel()
		if err == nil || time.Since(began) > limit {
			return resp, err
		}
	}
}

// requests is etcd's EtcdPutDeleteLease traffic without RangeStream, which
// etcd 3.6 doesn't serve. No key is deleted by two requests and no leased key
// by any, so that the fate of a failed request can be read from the database.
func (r *recorder) requests(ctx context.Context, c *client.RecordingClient, limiter *rate.Limiter, keys *keyPool) {
	var rev, lease int64
	value := func() string { return fmt.Sprint(r.ids.NewRequestID()) }
	end := clientv3.GetPrefixRangeEnd(r.prefix)
	healthy := true
	for limiter.Wait(ctx) == nil {
		// A request under way when the time is up still gets its answer.
		opCtx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond+time.Duration(rand.Int63n(int64(800*time.Millisecond))))
		dice := rand.Intn(100)
		if !healthy {
			dice = 0 // avoid several failed writes in a row
		}
		var err error
		var seen int64
		list := func(at int64, keysOnly bool) {
			var resp *clientv3.GetResponse
			if resp, err = c.Range(opCtx, r.prefix, end, at, 0, keysOnly); err == nil {
				seen = resp.Header.Revision
			}
		}
		put := func(resp *clientv3.PutResponse, e error) {
			if err = e; err == nil {
				seen = resp.Header.Revision
			}
		}
		switch {
		case dice < 10:
			list(0, false)
		case dice < 14:
			list(0, true)
		case dice < 20:
			list(rev, false)
		case dice < 45:
			at := int64(0)
			if dice < 30 {
				at = rev
			}
			var resp *clientv3.GetResponse
			if resp, err = c.Get(opCtx, keys.pick(false)[0], clientv3.WithRev(at)); err == nil {
				seen = resp.Header.Revision
			}
		case dice < 75:
			put(c.Put(opCtx, keys.pick(false)[0], value()))
		case dice < 85:
			key := keys.pick(false)[0]
			var got *clientv3.GetResponse
			if got, err = c.Get(opCtx, key); err != nil {
				break
			}
			var expected int64
			if len(got.Kvs) == 1 {
				expected = got.Kvs[0].ModRevision
			}
			var resp *clientv3.TxnResponse
			if resp, err = c.Txn(opCtx).If(clientv3.Compare(clientv3.ModRevision(key), "=", expected)).
				Then(clientv3.OpPut(key, value())).Commit(); err == nil {
				seen = resp.Header.Revision
			}
		case dice < 93:
			remove := rand.Intn(4) == 0
			k := keys.pick(false, false, false, remove)
			ops := []clientv3.Op{clientv3.OpPut(k[0], value()), clientv3.OpGet(k[1]), clientv3.OpPut(k[2], value()), clientv3.OpGet(k[3])}
			if remove {
				ops[3] = clientv3.OpDelete(k[3])
			}
			var resp *clientv3.TxnResponse
			if resp, err = c.Txn(opCtx).Then(ops...).Commit(); err == nil {
				seen = resp.Header.Revision
			}
		case dice < 95:
			var resp *clientv3.DeleteResponse
			if resp, err = c.Delete(opCtx, keys.pick(true)[0]); err == nil {
				seen = resp.Header.Revision
			}
		case dice < 99:
			if lease == 0 {
				var resp *clientv3.LeaseGrantResponse
				if resp, err = c.LeaseGrant(opCtx, leaseTTL); err != nil {
					break
				}
				lease = int64(resp.ID)
			}
			put(c.PutWithLease(opCtx, fmt.Sprintf("%s%s%d", r.prefix, leased, rand.Intn(5)), value(), lease))
		case lease != 0:
			var resp *clientv3.LeaseRevokeResponse
			if resp, err = c.LeaseRevoke(opCtx, lease); err == nil {
				seen = resp.Header.Revision
			}
			lease = 0
		}
		cancel()
		healthy = err == nil
		rev = max(rev, seen)
	}
}

// leased is the prefix of the keys that only leases delete.
const leased = "leased"

// keyPool holds the keys in use; a key given out for deletion is replaced.
type keyPool struct {
	mu     sync.Mutex
	prefix string
	next   int
	keys   []string
}

func newKeyPool(prefix string) *keyPool {
	p := &keyPool{prefix: prefix}
	for range 10 {
		p.keys = append(p.keys, p.fresh())
	}
	return p
}

func (p *keyPool) fresh() string {
	p.next++
	return fmt.Sprintf("%skey%d", p.prefix, p.next)
}

// pick returns different keys, one for each argument: true asks for one to delete.
func (p *keyPool) pick(remove ...bool) (keys []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	order := rand.Perm(len(p.keys))
	for i, del := range remove {
		keys = append(keys, p.keys[order[i]])
		if del {
			p.keys[order[i]] = p.fresh()
		}
	}
	return keys
}

// shortWatches is runWatchLoop of etcd's traffic: half a second each, from a past or future revision.
func (r *recorder) shortWatches(ctx context.Context, c *client.RecordingClient, limiter *rate.Limiter) {
	for limiter.Wait(ctx) == nil {
		getCtx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		resp, err := c.Get(getCtx, r.prefix)
		cancel()
		if err != nil {
			continue
		}
		watchCtx, cancel := context.WithTimeout(ctx, watchTimeout)
		for range c.Watch(watchCtx, r.prefix, max(1, resp.Header.Revision+rand.Int63n(201)-100), true, true, true) {
		}
		cancel()
	}
}

// watchAll is watchUntilRevision of etcd's client package: it follows one member
// from the first revision until it has seen the last one, and returns how far it got.
func (r *recorder) watchAll(ctx context.Context, c *client.RecordingClient, seen int64, final <-chan struct{}, last *int64) int64 {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	done := func() bool {
		select {
		case <-final:
			return seen >= *last
		default:
			return false
		}
	}
	for ctx.Err() == nil && !done() {
		watchCtx, stopWatch := context.WithCancel(ctx)
		watch := c.Watch(watchCtx, r.prefix, seen+1, true, true, false)
		for open := true; open && !done(); {
			select {
			case <-tick.C:
				// Not awaited: it blocks while the member is down.
				progressCtx, stop := context.WithTimeout(ctx, 50*time.Millisecond)
				c.RequestProgress(progressCtx)
				stop()
			case resp, ok := <-watch:
				if open = ok; !ok {
					break
				}
				if err := resp.Err(); err != nil {
					r.lg.Warn("Watch ended", zap.Strings("endpoints", c.Endpoints()), zap.Error(err))
					seen = max(seen, resp.CompactRevision)
					open = false
				}
				if n := len(resp.Events); n > 0 {
					seen = resp.Events[n-1].Kv.ModRevision
				}
			}
		}
		stopWatch()
	}
	return seen
}

// hashKV is CheckEndOfTestHashKV of etcd's client package, with time for slow members.
func (r *recorder) hashKV(c *clientv3.Client, rev int64, settle time.Duration) string {
	var first *clientv3.HashKVResponse
	for _, e := range r.endpoints {
		h, err := retry(settle, func(ctx context.Context) (*clientv3.HashKVResponse, error) { return c.HashKV(ctx, e, rev) })
		switch {
		case err != nil:
			return fmt.Sprintf("Unknown: %s: %v", e, err)
		case first == nil:
			first = h
		case h.CompactRevision != first.CompactRevision:
			return fmt.Sprintf("Unknown: %s is compacted at %d, another member at %d", e, h.CompactRevision, first.CompactRevision)
		case h.Hash != first.Hash:
			return fmt.Sprintf("Failure: %s has hash %d at revision %d, another member %d", e, h.Hash, rev, first.Hash)
		}
	}
	return "Success"
}

// snapshot saves the database of the first member that holds the last revision.
func (r *recorder) snapshot(rev int64, path string, settle time.Duration) error {
	var errs error
	for _, e := range r.endpoints {
		err := func() error {
			c, err := r.plain([]string{e})
			if err != nil {
				return err
			}
			defer c.Close()
			if _, err := retry(settle, func(ctx context.Context) (*clientv3.HashKVResponse, error) { return c.HashKV(ctx, e, rev) }); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			from, err := c.Snapshot(ctx)
			if err != nil {
				return err
			}
			defer from.Close()
			to, err := os.Create(path)
			if err != nil {
				return err
			}
			defer to.Close()
			_, err = io.Copy(to, from)
			return err
		}()
		if err == nil {
			return nil
		}
		errs = errors.Join(errs, err)
	}
	return errs
}
