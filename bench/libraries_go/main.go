// This program measures the CPU time of the Go library and of etcd's Go client. bench/libraries.py builds and runs it.
//
//	libraries_go quorate|etcd ENDPOINT CASE COUNT [VALUE_BYTES]
//
// It writes the keys that the case needs, and then prints the microseconds of this process's CPU time for each of COUNT
// operations or items. VALUE_BYTES replaces the case's size of a value. The variable CPU_PROFILE names a file for pprof.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	"quorate.example/quorate"
)

const (
	smallValueBytes = 100
	largeValueBytes = 1_000_000
	listedBytes     = 1_000_000 // A list has about this many bytes of values.
	writers         = 32
	warmUpShare     = 10 // The warm-up has this fraction of the measured operations.
)

var ctx = context.Background()

// library is what the cases need of a client. The reads return the number of bytes in their values.
type library interface {
	put(key string, value []byte) (revision int64)
	get(key string) int
	list(prefix string) int
	watch(prefix string, fromRevision int64, events int) int
	deletePrefix(prefix string)
}

// workload has the keys of one run.
type workload struct {
	library
	prefix string
	value  []byte
}

// A case prepares its keys for count items. It returns a function that processes at least a given number of items, and
// reports how many it has processed.
var cases = map[string]struct {
	valueBytes int
	prepare    func(w workload, count int) func(items int) int
}{
	"get-small":    {smallValueBytes, prepareGets},
	"put-small":    {smallValueBytes, preparePuts},
	"get-large":    {largeValueBytes, prepareGets},
	"list-large":   {smallValueBytes, prepareLists},
	"watch-events": {smallValueBytes, prepareEvents},
}

func prepareGets(w workload, _ int) func(int) int {
	w.put(w.prefix, w.value)
	return func(items int) int {
		for i := 0; i < items; i++ {
			w.verify(w.get(w.prefix), 1)
		}
		return items
	}
}

func preparePuts(w workload, _ int) func(int) int {
	return func(items int) int {
		for i := 0; i < items; i++ {
			w.put(w.prefix, w.value)
		}
		return items
	}
}

func prepareLists(w workload, count int) func(int) int {
	keys := (listedBytes-1)/len(w.value) + 1
	if keys > count {
		keys = count
	}
	w.fill(keys)
	return func(items int) (listed int) {
		for ; listed < items; listed += keys {
			w.verify(w.list(w.prefix), keys)
		}
		return listed
	}
}

// prepareEvents writes the events beforehand, so that the time for the writes does not count.
func prepareEvents(w workload, count int) func(int) int {
	before := w.put(w.prefix, w.value)
	w.fill(count)
	return func(items int) int {
		w.verify(w.watch(w.prefix, before+1, items), items)
		return items
	}
}

func (w workload) fill(keys int) {
	var group sync.WaitGroup
	for first := 0; first < writers; first++ {
		group.Add(1)
		go func(first int) {
			defer group.Done()
			for number := first; number < keys; number += writers {
				w.put(fmt.Sprintf("%s%08d", w.prefix, number), w.value)
			}
		}(first)
	}
	group.Wait()
}

func (w workload) verify(bytes, items int) {
	if bytes != items*len(w.value) {
		log.Fatalf("%d values have %d bytes", items, bytes)
	}
}

type quorateLibrary struct{ client *quorate.Client }

func (l quorateLibrary) put(key string, value []byte) int64 {
	return must(l.client.Put(ctx, key, value))
}
func (l quorateLibrary) get(key string) int         { return len(must(l.client.Get(ctx, key)).Value) }
func (l quorateLibrary) deletePrefix(prefix string) { must(l.client.DeletePrefix(ctx, prefix)) }

func (l quorateLibrary) list(prefix string) (bytes int) {
	items, _, err := l.client.GetPrefix(ctx, prefix)
	for _, item := range must(items, err) {
		bytes += len(item.Value)
	}
	return bytes
}

func (l quorateLibrary) watch(prefix string, fromRevision int64, events int) (bytes int) {
	watcher := must(l.client.WatchPrefix(ctx, prefix, fromRevision))
	defer watcher.Close()
	for ; events > 0; events-- {
		bytes += len(must(watcher.Next()).Value)
	}
	return bytes
}

type etcdLibrary struct{ client *clientv3.Client }

func (l etcdLibrary) put(key string, value []byte) int64 {
	return must(l.client.Put(ctx, key, string(value))).Header.Revision
}

func (l etcdLibrary) get(key string) int { return len(must(l.client.Get(ctx, key)).Kvs[0].Value) }
func (l etcdLibrary) deletePrefix(prefix string) {
	must(l.client.Delete(ctx, prefix, clientv3.WithPrefix()))
}

func (l etcdLibrary) list(prefix string) (bytes int) {
	for _, item := range must(l.client.Get(ctx, prefix, clientv3.WithPrefix())).Kvs {
		bytes += len(item.Value)
	}
	return bytes
}

func (l etcdLibrary) watch(prefix string, fromRevision int64, events int) (bytes int) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	for response := range l.client.Watch(watching, prefix, clientv3.WithPrefix(), clientv3.WithRev(fromRevision)) {
		for _, event := range must(response.Events, response.Err()) {
			bytes += len(event.Kv.Value)
			if events--; events == 0 {
				return bytes
			}
		}
	}
	return bytes
}

func connect(name, endpoint string) library {
	switch name {
	case "quorate":
		return quorateLibrary{must(quorate.New(quorate.Config{Endpoints: []string{endpoint}, Timeout: time.Minute}))}
	case "etcd":
		return etcdLibrary{must(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}}))}
	}
	log.Fatalf("there is no library %q", name)
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func main() {
	if len(os.Args) < 5 || cases[os.Args[3]].prepare == nil {
		log.Fatal("usage: libraries_go quorate|etcd ENDPOINT get-small|put-small|get-large|list-large|watch-events COUNT [VALUE_BYTES]")
	}
	chosen, count := cases[os.Args[3]], must(strconv.Atoi(os.Args[4]))
	if len(os.Args) > 5 {
		chosen.valueBytes = must(strconv.Atoi(os.Args[5]))
	}
	if count < 1 || chosen.valueBytes < 1 {
		log.Fatal("COUNT and VALUE_BYTES must be positive")
	}

	w := workload{connect(os.Args[1], os.Args[2]), fmt.Sprintf("bench/go/%d/", os.Getpid()), make([]byte, chosen.valueBytes)}
	must(rand.Read(w.value))
	defer w.deletePrefix(w.prefix)
	process := chosen.prepare(w, count)
	process(count/warmUpShare + 1)
	runtime.GC()

	if path := os.Getenv("CPU_PROFILE"); path != "" {
		must(0, pprof.StartCPUProfile(must(os.Create(path))))
		defer pprof.StopCPUProfile()
	}
	start := cpuTime()
	items := process(count)
	fmt.Printf("%.3f\n", (cpuTime()-start).Seconds()*1e6/float64(items))
}
