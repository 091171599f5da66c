// The load of bench/stores and bench/queues. Each store is called over its own protocol, and any error ends the run.
//
//	stores KIND ADDRESS put|get CALLERS SECONDS    prints the number of requests, and the seconds
//	stores KIND ADDRESS leads                      succeeds if that member is the leader
//	stores KIND ADDRESSES add|take|finish WORKERS JOBS    see queues.go
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"go.etcd.io/etcd/clientv3"
)

const keys = 1000

var value = strings.Repeat("v", 100)

// A client serves one caller. Its get is linearizable.
type client struct {
	put, get func(key string)
	leads    func() bool
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// A connection speaks bare HTTP. The client of net/http would take processor time from the servers.
type connection struct {
	net.Conn
	reader *bufio.Reader
}

func dial(address string) connection {
	conn := must(net.Dial("tcp", address))
	return connection{conn, bufio.NewReader(conn)}
}

func (c connection) ask(method, path, body string) string {
	rest := "\r\n"
	if body != "" {
		rest = "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: " +
			strconv.Itoa(len(body)) + "\r\n\r\n" + body
	}
	must(io.WriteString(c, method+" "+path+" HTTP/1.1\r\nHost: 127.0.0.1\r\n"+rest))
	status, length := must(c.reader.ReadString('\n')), -1
	for line := status; line != "\r\n"; line = must(c.reader.ReadString('\n')) {
		if name, text, _ := strings.Cut(line, ":"); name == "Content-Length" {
			length = must(strconv.Atoi(strings.TrimSpace(text)))
		}
	}
	if strings.HasPrefix(status, "HTTP/1.1 204") {
		return ""
	}
	if !strings.HasPrefix(status, "HTTP/1.1 2") || length < 0 {
		log.Fatalf("%s %s: an error, or no Content-Length: %s", method, path, status)
	}
	response := make([]byte, length)
	must(io.ReadFull(c.reader, response))
	return string(response)
}

func copseClients(address string) func() client {
	return func() client {
		c := dial(address)
		return client{
			put:   func(key string) { c.ask("PUT", "/v2/keys/"+key, "value="+value) },
			get:   func(key string) { c.ask("GET", "/v2/keys/"+key+"?quorum=true", "") },
			leads: func() bool { return strings.Contains(c.ask("GET", "/v2/stats/self", ""), "StateLeader") },
		}
	}
}

func consulClients(address string) func() client {
	return func() client {
		c := dial(address)
		return client{
			put: func(key string) { c.ask("PUT", "/v1/kv/"+key, value) },
			get: func(key string) { c.ask("GET", "/v1/kv/"+key+"?consistent", "") },
			// bench/stores names each member after its client port.
			leads: func() bool {
				_, port, _ := strings.Cut(address, ":")
				for _, member := range strings.Split(c.ask("GET", "/v1/operator/raft/configuration", ""), "}") {
					if strings.Contains(member, `"Leader":true`) {
						return strings.Contains(member, `"Node":"n`+port+`"`)
					}
				}
				return false
			},
		}
	}
}

// The callers share one connection, as the library expects.
func etcdClients(address string) func() client {
	c, ctx := must(clientv3.New(clientv3.Config{Endpoints: []string{address}})), context.Background()
	shared := client{
		put: func(key string) { must(c.Put(ctx, key, value)) },
		get: func(key string) { must(c.Get(ctx, key)) },
		leads: func() bool {
			status := must(c.Status(ctx, address))
			return status.Leader == status.Header.MemberId
		},
	}
	return func() client { return shared }
}

// The callers share one connection here too. NATS promises no linearizable read.
func natsClients(address string) func() client {
	conn := must(nats.Connect(address))
	streams := must(conn.JetStream())
	bucket, err := streams.KeyValue("b")
	if err != nil {
		bucket = must(streams.CreateKeyValue(&nats.KeyValueConfig{Bucket: "b", Replicas: 3, Storage: nats.FileStorage}))
	}
	shared := client{
		put:   func(key string) { must(bucket.Put(key, []byte(value))) },
		leads: func() bool { return must(streams.StreamInfo("KV_b")).Cluster.Leader == conn.ConnectedServerName() },
	}
	return func() client { return shared }
}

func load(newClient func() client, writes bool, callers int, duration time.Duration) {
	var requests atomic.Int64
	var running sync.WaitGroup
	newClient().put("k")
	start := time.Now()
	for i := 0; i < callers; i++ {
		c, random := newClient(), rand.New(rand.NewSource(int64(i)))
		running.Add(1)
		go func() {
			defer running.Done()
			for time.Since(start) < duration {
				if writes {
					c.put("k" + strconv.Itoa(random.Intn(keys)))
				} else {
					c.get("k")
				}
				requests.Add(1)
			}
		}()
	}
	running.Wait()
	fmt.Println(requests.Load(), time.Since(start).Seconds())
}

func main() {
	if work := os.Args[3]; work == "add" || work == "take" || work == "finish" {
		loadQueue(os.Args[1], strings.Split(os.Args[2], ","), work, must(strconv.Atoi(os.Args[4])), must(strconv.Atoi(os.Args[5])))
		return
	}
	kinds := map[string]func(string) func() client{
		"copse": copseClients, "consul": consulClients, "etcd": etcdClients, "nats": natsClients, "valkey": valkeyClients,
	}
	newClient, work := kinds[os.Args[1]](os.Args[2]), os.Args[3]
	if work != "leads" {
		load(newClient, work == "put", must(strconv.Atoi(os.Args[4])), must(time.ParseDuration(os.Args[5]+"s")))
	} else if !newClient().leads() {
		log.Fatal("this member is not the leader")
	}
}
