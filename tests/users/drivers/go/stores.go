package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/valkey-io/valkey-go"
)

const idleSeconds = 1800

var ctx = context.Background()

// A store keeps each session in a hash. The user of a missing session is "".
type store struct {
	put    func(key, user string) error
	get    func(key string) (string, error)
	remove func(key string) error
}

// joined returns one URL that names all the servers, as these libraries expect it.
func joined(urls []string) string {
	first, others := must(url.Parse(urls[0])), url.Values{}
	for _, each := range urls[1:] {
		others.Add("addr", must(url.Parse(each)).Host)
	}
	first.RawQuery = others.Encode()
	return first.String()
}

func goRedisStore(isCluster bool, urls []string) store {
	var client redis.UniversalClient
	if isCluster {
		client = redis.NewClusterClient(must(redis.ParseClusterURL(joined(urls))))
	} else {
		client = redis.NewClient(must(redis.ParseURL(urls[0])))
	}
	return store{
		put: func(key, user string) error {
			transaction := client.TxPipeline()
			transaction.HSet(ctx, key, "user", user)
			transaction.Expire(ctx, key, idleSeconds*time.Second)
			_, err := transaction.Exec(ctx)
			return err
		},
		get: func(key string) (string, error) {
			fields, err := client.HGetAll(ctx, key).Result()
			return fields["user"], err
		},
		remove: func(key string) error { return client.Del(ctx, key).Err() },
	}
}

// A hashReply is a reply of rueidis or valkey-go to HGETALL.
type hashReply interface {
	AsStrMap() (map[string]string, error)
}

// agreedUser reads a session from the server and from the client-side cache, until the two agree.
// They never do if an invalidation is lost.
func agreedUser(read func() (stored, cached hashReply)) (string, error) {
	for deadline := time.Now().Add(20 * time.Second); ; {
		storedReply, cachedReply := read()
		stored, storedErr := storedReply.AsStrMap()
		cached, cachedErr := cachedReply.AsStrMap()
		if err := errors.Join(storedErr, cachedErr); err != nil || stored["user"] == cached["user"] {
			return stored["user"], err
		}
		if time.Now().After(deadline) {
			return "", fmt.Errorf("the server has %v, but the cache %v", stored, cached)
		}
	}
}

// rueidisStore enters cluster mode at any node of a cluster, unless it is forced not to.
func rueidisStore(forceSingle bool, urls []string) store {
	options := rueidis.MustParseURL(joined(urls))
	options.ForceSingleClient = forceSingle
	client := must(rueidis.NewClient(options))
	return store{
		put: func(key, user string) error {
			replies := client.DoMulti(ctx,
				client.B().Hset().Key(key).FieldValue().FieldValue("user", user).Build(),
				client.B().Expire().Key(key).Seconds(idleSeconds).Build())
			return errors.Join(replies[0].Error(), replies[1].Error())
		},
		get: func(key string) (string, error) {
			return agreedUser(func() (hashReply, hashReply) {
				return client.Do(ctx, client.B().Hgetall().Key(key).Build()),
					client.DoCache(ctx, client.B().Hgetall().Key(key).Cache(), time.Hour)
			})
		},
		remove: func(key string) error {
			return client.Do(ctx, client.B().Del().Key(key).Build()).Error()
		},
	}
}

// valkeyStore repeats rueidisStore for the fork, which shares no types with it.
func valkeyStore(forceSingle bool, urls []string) store {
	options := valkey.MustParseURL(joined(urls))
	options.ForceSingleClient = forceSingle
	client := must(valkey.NewClient(options))
	return store{
		put: func(key, user string) error {
			replies := client.DoMulti(ctx,
				client.B().Hset().Key(key).FieldValue().FieldValue("user", user).Build(),
				client.B().Expire().Key(key).Seconds(idleSeconds).Build())
			return errors.Join(replies[0].Error(), replies[1].Error())
		},
		get: func(key string) (string, error) {
			return agreedUser(func() (hashReply, hashReply) {
				return client.Do(ctx, client.B().Hgetall().Key(key).Build()),
					client.DoCache(ctx, client.B().Hgetall().Key(key).Cache(), time.Hour)
			})
		},
		remove: func(key string) error {
			return client.Do(ctx, client.B().Del().Key(key).Build()).Error()
		},
	}
}
