// This program creates an external node and a service with a check through Consul's package for Go, with default
// settings, and prints what it reads back as JSON. go.long.test.ts builds it in the module of examples/go-consul.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/hashicorp/consul/api"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := api.NewClient(api.DefaultConfig())
	check(err)
	catalog := client.Catalog()
	_, err = catalog.Register(&api.CatalogRegistration{Node: "rds", Address: "127.0.0.1", NodeMeta: map[string]string{"team": "data"}}, nil)
	check(err)
	alone, _, err := catalog.Node("rds", nil)
	check(err)

	probe := api.HealthCheckDefinition{TCP: os.Args[1], IntervalDuration: 90 * time.Second}
	_, err = catalog.Register(&api.CatalogRegistration{
		Node:           "rds",
		SkipNodeUpdate: true,
		Service:        &api.AgentService{Service: "db", Port: 5432},
		Checks:         api.HealthChecks{{CheckID: "alive", ServiceID: "db", Definition: probe}},
	}, nil)
	check(err)
	services, _, err := catalog.Service("db", "", nil)
	check(err)
	checks, _, err := client.Health().Checks("db", nil)
	check(err)
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"node": alone.Node, "services": services, "checks": checks}))
}
