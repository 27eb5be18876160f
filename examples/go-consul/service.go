package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"
)

// A service has the passing instances of another service, and forwards requests to them in turn.
type service struct {
	name      string
	mutex     sync.Mutex
	instances []*api.ServiceEntry
	turn      int
}

// follow keeps the instances up to date with a blocking query. While the query fails, the last known instances stay in use.
func (s *service) follow(stopped context.Context, client *api.Client) {
	var index uint64
	for stopped.Err() == nil {
		options := &api.QueryOptions{WaitIndex: index}
		instances, meta, err := client.Health().Service(s.name, "", true, options.WithContext(stopped))
		if err != nil {
			log.Printf("cannot look up %s: %v", s.name, err)
			time.Sleep(time.Second)
			continue
		}
		index = meta.LastIndex
		s.mutex.Lock()
		s.instances = instances
		s.mutex.Unlock()
	}
}

// next returns nil if the service has no passing instance.
func (s *service) next() *api.AgentService {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.instances) == 0 {
		return nil
	}
	s.turn++
	return s.instances[s.turn%len(s.instances)].Service
}

func (s *service) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	instance := s.next()
	if instance == nil {
		http.Error(response, s.name+" has no passing instance", http.StatusServiceUnavailable)
		return
	}
	target := &url.URL{Scheme: "http", Host: net.JoinHostPort(instance.Address, strconv.Itoa(instance.Port))}
	httputil.NewSingleHostReverseProxy(target).ServeHTTP(response, request)
}
