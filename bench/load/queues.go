// The load of bench/queues. Each worker has its own connection, to the members in turn, and handles one job at a time.
//
//	add     adds the jobs to the queue
//	take    takes them, without waiting for a confirmation that they are done
//	finish  takes them, says that each is done, and waits for the confirmation
//
// It prints the seconds, and fails unless each job was taken exactly once.
package main

import (
	"fmt"
	"io"
	"log"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const patience = time.Minute

type worker struct {
	add          func(job string)
	take, finish func() (job string)
	// May be nil. Waits until the servers have done all that the workers have sent.
	settle func()
}

func check(err error) {
	must(0, err)
}

func between(text, before, after string) string {
	_, rest, _ := strings.Cut(text, before)
	found, _, _ := strings.Cut(rest, after)
	return found
}

func copseWorker(address string, _ int) worker {
	c := dial(address)
	return worker{
		add:  func(job string) { c.ask("POST", "/v2/keys/jobs", "value="+job) },
		take: func() string { return c.ask("POST", "/v2/pop/jobs?raw&timeout=60", "") },
		finish: func() string {
			response := c.ask("POST", "/v2/pop/jobs?ttl=60&timeout=60", "")
			c.ask("DELETE", between(response, `"receipt":"`, `"`), "")
			return between(response, `"value":"`, `"`)
		},
	}
}

// A work queue of JetStream removes a job only when it is acknowledged, so take sends that too.
func natsWorker(address string, number int) worker {
	conn := must(nats.Connect(address))
	streams := must(conn.JetStream(nats.MaxWait(patience)))
	if number == 0 {
		must(streams.AddStream(&nats.StreamConfig{Name: "jobs", Retention: nats.WorkQueuePolicy, Replicas: 3, Storage: nats.FileStorage}))
		must(streams.AddConsumer("jobs", &nats.ConsumerConfig{Durable: "w", AckPolicy: nats.AckExplicitPolicy, AckWait: patience, MaxAckPending: -1}))
	}
	inbox := must(conn.SubscribeSync(nats.NewInbox()))
	check(conn.Flush())
	next := func() *nats.Msg {
		check(conn.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.jobs.w", inbox.Subject, nil))
		return must(inbox.NextMsg(patience))
	}
	return worker{
		add: func(job string) { must(streams.Publish("jobs", []byte(job))) },
		take: func() string {
			job := next()
			check(job.Ack())
			return string(job.Data)
		},
		finish: func() string {
			job := next()
			must(conn.Request(job.Reply, []byte("+ACK"), patience))
			return string(job.Data)
		},
		settle: func() {
			for must(streams.StreamInfo("jobs")).State.Msgs > 0 {
				time.Sleep(20 * time.Millisecond)
			}
		},
	}
}

// Sends one command of valkey, whose words have no blanks, and returns the response.
func (c connection) command(words string) string {
	must(io.WriteString(c, words+"\r\n"))
	line := must(c.reader.ReadString('\n'))
	if line[0] == '-' || strings.HasPrefix(line, "$-1") {
		log.Fatalf("%s: %s", words, line)
	}
	if line[0] == '$' {
		line = must(c.reader.ReadString('\n'))
	}
	return strings.TrimSpace(line)
}

func valkeyClients(address string) func() client {
	return func() client {
		return client{leads: func() bool { return dial(address).command("PING") == "+PONG" }}
	}
}

// A job that must not be lost waits in a list of its worker, as valkey's manual advises.
func valkeyWorker(address string, number int) worker {
	c, own := dial(address), "worker"+strconv.Itoa(number)
	return worker{
		add:  func(job string) { c.command("RPUSH jobs " + job) },
		take: func() string { return c.command("LPOP jobs") },
		finish: func() string {
			job := c.command("LMOVE jobs " + own + " LEFT RIGHT")
			c.command("LPOP " + own)
			return job
		},
	}
}

func loadQueue(kind string, addresses []string, work string, count, jobs int) {
	newWorker := map[string]func(string, int) worker{"copse": copseWorker, "nats": natsWorker, "valkey": valkeyWorker}[kind]
	workers := make([]worker, count)
	for i := range workers {
		workers[i] = newWorker(addresses[i%len(addresses)], i)
	}
	var begun atomic.Int64
	var running sync.WaitGroup
	taken := make([]atomic.Bool, jobs)
	start := time.Now()
	for _, w := range workers {
		w, take := w, map[string]func() string{"take": w.take, "finish": w.finish}[work]
		running.Add(1)
		go func() {
			defer running.Done()
			for n := begun.Add(1); n <= int64(jobs); n = begun.Add(1) {
				if work == "add" {
					w.add(fmt.Sprintf("%0*d", len(value), n-1))
				} else if job := must(strconv.Atoi(take())); taken[job].Swap(true) {
					log.Fatalf("job %d was taken twice", job)
				}
			}
		}()
	}
	running.Wait()
	fmt.Println(time.Since(start).Seconds())
	if work != "add" && workers[0].settle != nil {
		workers[0].settle()
	}
}
