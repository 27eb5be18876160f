// This program makes the calls of Consul's package for Go that depend on a node, and prints their results as JSON.
// It leaves its service and its session behind. go.long.test.ts builds it in the module of examples/go-consul.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/hashicorp/consul/api"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func withoutMeta[T, Meta any](value T, _ Meta, err error) T {
	return must(value, err)
}

func statuses(entry *api.ServiceEntry) map[string]string {
	byID := map[string]string{}
	for _, each := range entry.Checks {
		byID[each.CheckID] = each.Status
	}
	return byID
}

func main() {
	client := must(api.NewClient(api.DefaultConfig()))
	agent := client.Agent()
	var members []string
	for _, member := range must(agent.Members(false)) {
		members = append(members, member.Name)
	}

	check(agent.ServiceRegister(&api.AgentServiceRegistration{Name: "worker", Port: 9, Check: &api.AgentServiceCheck{TTL: "1h"}}))
	before := withoutMeta(client.Health().Service("worker", "", false, nil))[0]
	check(agent.UpdateTTL("service:worker", "working", api.HealthPassing))
	after := withoutMeta(client.Health().Service("worker", "", false, nil))[0]

	id := withoutMeta(client.Session().Create(nil, nil))
	session := withoutMeta(client.Session().Info(id, nil))

	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"self":               must(agent.NodeName()),
		"members":            members,
		"nodeOfService":      after.Node.Node,
		"checksBeforeUpdate": statuses(before),
		"checksAfterUpdate":  statuses(after),
		"nodeOfSession":      session.Node,
		"checksOfSession":    session.NodeChecks,
		"acquired":           withoutMeta(client.KV().Acquire(&api.KVPair{Key: "jobs/node", Session: id}, nil)),
	}))
}
