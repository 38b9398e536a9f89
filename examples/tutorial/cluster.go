package main

import (
	"context"
	"flag"
	"os"
	"strings"

	"github.com/chronos-go/chronos"
)

var (
	node   = flag.String("node", "", "the name of this replica; empty for a single process")
	listen = flag.String("listen", "", "its address for the other replicas")
	peers  = flag.String("peers", "localhost:7001,localhost:7002,localhost:7003", "those of all replicas")
)

func options() chronos.Options {
	if *node == "" {
		return chronos.Options{Dir: "data/chronos"}
	}
	return chronos.Options{Dir: "data-" + *node, Node: *node, Cluster: &chronos.Cluster{
		ID: "shop", Listen: *listen, Replicas: 3, Secrets: []chronos.Secret{chronos.Secret(os.Getenv("CHRONOS_SECRET"))},
		Discover: func(context.Context) ([]string, error) { return strings.Split(*peers, ","), nil },
	}}
}
