// usage: watermill PORT worker|client: Watermill's Redis streams with a consumer group.
// ../../../queues_test.py has the protocol.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/redis/go-redis/v9"
)

const topic = "{jobs}"

var (
	background = context.Background()
	logger     = watermill.NewStdLogger(false, false)
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func work(client *redis.Client) {
	subscriber := must(redisstream.NewSubscriber(
		redisstream.SubscriberConfig{Client: client, ConsumerGroup: "workers"}, logger))
	for job := range must(subscriber.Subscribe(background, topic)) {
		var number, gate int
		must(fmt.Sscan(string(job.Payload), &number, &gate))
		if gate != 0 {
			if link, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", gate)); err == nil {
				link.Read(make([]byte, 1))
				link.Close()
			}
		}
		if client.RPush(background, job.UUID, number*number).Err() != nil {
			job.Nack()
		} else {
			job.Ack()
		}
	}
}

func serve(client *redis.Client) {
	publisher := must(redisstream.NewPublisher(redisstream.PublisherConfig{Client: client}, logger))
	calls := json.NewDecoder(os.Stdin)
	for call := []any{}; calls.Decode(&call) == nil; {
		if call[0] == "result" {
			fmt.Println(must(client.BLPop(background, 50*time.Second, call[1].(string)).Result())[1])
			continue
		}
		job := message.NewMessage("{jobs}:"+watermill.NewUUID(), fmt.Append(nil, call[1:]...))
		must(0, publisher.Publish(topic, job))
		fmt.Printf("%q\n", job.UUID)
	}
}

func main() {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1]})
	if os.Args[2] == "worker" {
		work(client)
	} else {
		serve(client)
	}
}
