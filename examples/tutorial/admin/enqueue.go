package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
)

// enqueue stores an item in the directory, or through the server if that has the directory. All tries have the same key,
// so they make one item even if the server stops before it answers. After an error, call it again with that key.
func (c config) enqueue(ctx context.Context, job, key string, payload any) error {
	// The client must not repeat, because it would wait for a server that has stopped for good.
	client, err := chronosclient.New(chronosclient.Config{URL: "http://" + c.addr, Token: chronosclient.Secret(c.token), NoRepeat: true})
	if err != nil {
		return err
	}
	data, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	for {
		err := c.enqueueInDir(ctx, job, chronos.TriggerRequest{Key: key, Payload: data})
		if !errors.Is(err, chronos.ErrLocked) {
			return err
		}
		_, err = client.Trigger(ctx, job, chronosclient.TriggerRequest{Key: key, Payload: data})
		if !errors.Is(err, chronosclient.ErrUnavailable) {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond): // the server is starting or stopping, or another command runs
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

// enqueueInDir calls neither Define nor Run, so it changes no job and runs none.
func (c config) enqueueInDir(ctx context.Context, job string, req chronos.TriggerRequest) error {
	if _, err := os.Stat(c.options.Dir); err != nil { // New would create a mistyped directory
		return err
	}
	options := c.options
	options.LockTimeout = -1 // ErrLocked at once
	s, err := chronos.NewContext(ctx, options)
	if err != nil {
		return err
	}
	_, err = s.Trigger(chronos.WithActor(ctx, "admin"), job, req)
	return errors.Join(err, s.Close())
}
