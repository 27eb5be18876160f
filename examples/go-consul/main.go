// A service that uses Manifest through Consul's package for Go. See docs/languages.md.
// Run: go build -o greeter . && PORT=9003 ./greeter
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/consul/api"
)

func main() {
	stopped, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// The package reads the variables CONSUL_HTTP_ADDR and CONSUL_HTTP_TOKEN.
	client, err := api.NewClient(api.DefaultConfig())
	if err != nil {
		log.Fatal(err)
	}
	port := os.Getenv("PORT")
	if port == "" {
		port = "9000"
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		log.Fatal(err)
	}

	billing := &service{name: "billing"}
	go billing.follow(stopped, client)
	http.Handle("GET /billing", billing)
	http.HandleFunc("GET /greet/{name}", func(response http.ResponseWriter, request *http.Request) {
		fmt.Fprintf(response, "Hello %s\n", request.PathValue("name"))
	})
	http.HandleFunc("GET /health", func(http.ResponseWriter, *http.Request) {})
	server := &http.Server{}
	go server.Serve(listener)

	id := "greeter-" + port
	for stopped.Err() == nil {
		if err = register(client, id, listener.Addr().(*net.TCPAddr)); err == nil {
			break
		}
		log.Print("cannot register: ", err)
		time.Sleep(time.Second)
	}
	var jobs sync.WaitGroup
	jobs.Go(func() { repeat(stopped, client, reportUnderLock) })
	jobs.Go(func() { repeat(stopped, client, exportUnderSemaphore) })

	<-stopped.Done()
	if err := client.Agent().ServiceDeregister(id); err != nil {
		log.Print("cannot deregister: ", err)
	}
	// Clients learn within milliseconds that this instance is gone. Then finish what they sent.
	time.Sleep(200 * time.Millisecond)
	server.Shutdown(context.Background())
	jobs.Wait()
}

// register lists this instance with a check that the members probe.
func register(client *api.Client, id string, address *net.TCPAddr) error {
	return client.Agent().ServiceRegister(&api.AgentServiceRegistration{
		ID:      id,
		Name:    "greeter",
		Address: address.IP.String(),
		Port:    address.Port,
		Meta:    map[string]string{"version": "1.0.0"},
		Check: &api.AgentServiceCheck{
			HTTP:                           fmt.Sprintf("http://%s/health", address),
			Interval:                       "5s",
			DeregisterCriticalServiceAfter: "10m",
		},
	})
}
