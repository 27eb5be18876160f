// A service that registers and finds another service over REST, with nothing but the standard library (Go 1.27 or newer).
// See docs/languages.md.
// Run: go build -o greeter examples/greeter.go && PORT=9003 ./greeter
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"uuid"
)

var (
	members = strings.Split(variable("MANIFEST_URL", "http://localhost:8500"), ",")
	client  = &http.Client{Timeout: 3 * time.Second}
	// An environment such as staging labels this program's instance, and keeps its lookups in that environment.
	environment = os.Getenv("MANIFEST_ENVIRONMENT")
)

func main() {
	stopped, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:"+variable("PORT", "9000"))
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("GET /greet/{name}", func(response http.ResponseWriter, request *http.Request) {
		fmt.Fprintf(response, "Hello %s\n", request.PathValue("name"))
	})
	billing := &service{name: "billing"}
	billing.lookUp()
	go func() {
		for range time.Tick(time.Second) {
			billing.lookUp()
		}
	}()
	http.HandleFunc("/billing", billing.call)
	server := &http.Server{}
	go server.Serve(listener)

	// Each process has an id of its own, so it never replaces or deregisters the instance of another process.
	id := "greeter-" + uuid.New().String()
	path := "/v1/services/greeter/" + id
	metadata := "{}"
	if environment != "" {
		metadata = fmt.Sprintf(`{"environment": %q}`, environment)
	}
	keepRegistered(stopped, path, fmt.Sprintf(
		`{"name": "greeter", "id": "%s", "version": "1.0.0", "interfaces": {"REST": "http://%s"}, "metadata": %s}`,
		id, listener.Addr(), metadata))

	if _, _, err := send("DELETE", path, ""); err != nil {
		log.Print("cannot deregister: ", err)
	}
	// Clients learn within milliseconds that this instance is gone. Then finish what they sent.
	time.Sleep(200 * time.Millisecond)
	server.Shutdown(context.Background())
}

// keepRegistered sends a heartbeat every 10 s, and registers the instance whenever the registry does not list it.
func keepRegistered(stopped context.Context, path, registration string) {
	for {
		status, _, err := send("PUT", path+"/heartbeat", "")
		if status == http.StatusNotFound || status == http.StatusGone {
			_, _, err = send("POST", "/v1/services", registration)
		}
		if err != nil {
			log.Print("cannot renew the registration: ", err)
		}
		select {
		case <-stopped.Done():
			return
		case <-time.After(10 * time.Second):
		}
	}
}

// A service has the URLs of another service's usable instances.
type service struct {
	name string
	urls atomic.Pointer[[]string]
	turn atomic.Uint64
}

// lookUp reads the instances that this program's environment reaches.
// If the registry cannot be reached, the last known instances stay in use.
func (s *service) lookUp() {
	var instances []struct {
		Status, Presumed string
		Draining         bool
		Interfaces       map[string]string
	}
	_, text, err := send("GET", "/v1/services/"+s.name+"?list=true", "")
	if err == nil {
		err = json.Unmarshal(text, &instances)
	}
	if err != nil {
		log.Printf("cannot look up %s: %v", s.name, err)
		return
	}
	var active, draining []string
	for _, instance := range instances {
		// After a restart of the whole registry, the status is "unknown", and "presumed" has the last known status.
		isUsable := instance.Status == "up" || instance.Presumed == "up" || instance.Presumed == "warning"
		url := instance.Interfaces["REST"]
		if !isUsable || url == "" {
			continue
		}
		if instance.Draining {
			draining = append(draining, url)
		} else {
			active = append(active, url)
		}
	}
	// A draining instance gets requests only while the service has no other usable instance.
	if len(active) == 0 {
		active = draining
	}
	s.urls.Store(&active)
}

// call sends a request to the instances in turn, and passes the response on.
func (s *service) call(response http.ResponseWriter, _ *http.Request) {
	urls := s.urls.Load()
	if urls == nil || len(*urls) == 0 {
		http.Error(response, s.name+" has no usable instance", http.StatusServiceUnavailable)
		return
	}
	result, err := client.Get((*urls)[s.turn.Add(1)%uint64(len(*urls))])
	if err != nil {
		http.Error(response, err.Error(), http.StatusBadGateway)
		return
	}
	defer result.Body.Close()
	response.WriteHeader(result.StatusCode)
	io.Copy(response, result.Body)
}

// send tries one member after another, until a member sends a response that is no server error.
func send(method, path, body string) (status int, text []byte, err error) {
	for _, member := range members {
		status, text, err = sendTo(method, member+path, body)
		if status != 0 && status < 500 {
			break
		}
	}
	return status, text, err
}

// sendTo returns the status 0 if the member does not respond, and an error for every status from 400 on.
func sendTo(method, url, body string) (int, []byte, error) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	if token := os.Getenv("MANIFEST_AUTH_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if environment != "" {
		request.Header.Set("X-Manifest-Own-Environment", environment)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 400 {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return response.StatusCode, text, err
}

func variable(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}
