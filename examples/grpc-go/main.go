// This program registers as "greeter" with a stock gRPC client, and follows the service "billing". See docs/grpc.md.
// Run: go generate && go build && ./grpc-client
package main

//go:generate npx buf generate

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	"uuid"

	pb "example/grpc-client/manifest/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // Without this import, gRPC ignores the healthCheckConfig.
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
)

//go:embed service-config.json
var serviceConfig string

func main() {
	registry := connect(cmp.Or(os.Getenv("MANIFEST_ENDPOINTS"), "localhost:8502,localhost:8512,localhost:8522"))
	// The environment labels this program's instance, and keeps its lookups in that environment.
	environment := cmp.Or(os.Getenv("MANIFEST_ENVIRONMENT"), "production")
	ctx := metadata.AppendToOutgoingContext(context.Background(), "x-manifest-own-environment", environment)
	running, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	self := &pb.RegisterRequest{
		Name: "greeter", Id: new("greeter-" + uuid.New().String()), Version: "1.0.0",
		Interfaces: map[string]string{"REST": "http://localhost:9003"},
		Metadata:   &structpb.Struct{Fields: map[string]*structpb.Value{"environment": structpb.NewStringValue(environment)}},
	}
	go follow(running, registry, "billing")
	keepRegistered(running, registry, self)
	stop() // A second signal ends the program at once.
	if _, err := registry.Deregister(once(ctx), &pb.DeregisterRequest{Name: self.Name, Id: *self.Id, LeaseId: self.LeaseId}); err != nil {
		log.Fatal("cannot deregister: ", err)
	}
}

func connect(endpoints string) pb.RegistryClient {
	var state resolver.State
	for address := range strings.SplitSeq(endpoints, ",") {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address, ServerName: address})
	}
	members := manual.NewBuilderWithScheme("manifest")
	members.InitialState(state)
	reconnect := backoff.Config{BaseDelay: time.Second, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second}
	connection, err := grpc.NewClient("manifest:///members", grpc.WithResolvers(members),
		grpc.WithDefaultServiceConfig(serviceConfig), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 5 * time.Second}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))
	if err != nil {
		log.Fatal(err)
	}
	return pb.NewRegistryClient(connection)
}

// once makes the registry carry out a write only once, however often gRPC sends it.
func once(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "idempotency-key", uuid.New().String())
}

// keepRegistered sends heartbeats until ctx ends, and registers the instance whenever it has no lease.
func keepRegistered(ctx context.Context, registry pb.RegistryClient, self *pb.RegisterRequest) {
	for interval := time.Second; ctx.Err() == nil; pause(ctx, interval) {
		_, err := registry.Heartbeat(ctx, &pb.HeartbeatRequest{Name: self.Name, Id: *self.Id, LeaseId: self.LeaseId})
		if code := status.Code(err); code == codes.NotFound || code == codes.FailedPrecondition {
			var lease *pb.RegisterResponse
			if lease, err = registry.Register(once(ctx), self); err == nil {
				self.LeaseId, interval = &lease.LeaseId, lease.HeartbeatInterval.AsDuration()
				fmt.Println("registered", lease.Id)
			} else if status.Code(err) == codes.FailedPrecondition {
				log.Fatal("must stop: ", err) // Another process has taken this id.
			}
		}
		if err != nil && ctx.Err() == nil {
			log.Print("cannot renew the lease: ", err)
		}
	}
}

// follow prints the addresses that a service has for calls, at the start and after each long poll.
func follow(ctx context.Context, registry pb.RegistryClient, name string) {
	request := &pb.GetServiceRequest{Name: name, Filter: &pb.Filter{Status: pb.InstanceStatus_INSTANCE_STATUS_SERVING}}
	for ctx.Err() == nil {
		if found, err := registry.GetService(ctx, request); err == nil {
			request.AfterRevision = &found.Revision
			var addresses []string
			for _, instance := range found.Instances {
				addresses = append(addresses, instance.Interfaces["REST"])
			}
			fmt.Println(name, "is at", addresses)
		} else if ctx.Err() == nil {
			log.Print("cannot look up, so the last addresses stay in use: ", err)
			pause(ctx, time.Second)
		}
	}
}

func pause(ctx context.Context, duration time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
}
