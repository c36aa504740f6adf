// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT.
package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // without it, gRPC ignores the health checks of the service config
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	pb "tinysns/wire/v1"
)

//go:embed service_config.json
var serviceConfig string
var plaintext = grpc.WithTransportCredentials(insecure.NewCredentials())

func must[T any](value T, err error) T {
	if err != nil && status.Code(err) != codes.AlreadyExists {
		log.Fatal(err)
	}
	return value
}

func isTemporary(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.Unknown, codes.Internal, codes.DeadlineExceeded, codes.Canceled, codes.ResourceExhausted:
		return true
	}
	return false
}

// findMasters asks the routers in turn, until one responds.
func findMasters(routers []string) (masters []resolver.Address) {
	for attempt := 0; len(masters) == 0; attempt++ {
		router := routers[attempt%len(routers)]
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		connection := must(grpc.NewClient(router, plaintext))
		request := &pb.MastersRequest{Router: router}
		reply, err := pb.NewRouterClient(connection).GetMasters(ctx, request, grpc.WaitForReady(true))
		cancel()
		connection.Close()
		if isTemporary(err) {
			log.Print("waiting for a router: ", err)
			continue
		}
		for _, address := range must(reply, err).Addresses {
			masters = append(masters, resolver.Address{Addr: address})
		}
	}
	return masters
}

// write sends the same key in both attempts, so the write takes effect once.
func write[Q, R any](method func(context.Context, Q, ...grpc.CallOption) (R, error), request Q) R {
	reply, err := method(context.Background(), request)
	if isTemporary(err) {
		reply, err = method(context.Background(), request)
	}
	return must(reply, err)
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: client HOST:PORT...")
	}
	masters := manual.NewBuilderWithScheme("masters")
	masters.InitialState(resolver.State{Addresses: findMasters(os.Args[1:])})
	reconnect := backoff.DefaultConfig
	reconnect.BaseDelay, reconnect.MaxDelay = 100*time.Millisecond, 500*time.Millisecond
	sns := pb.NewSnsClient(must(grpc.NewClient("masters:///master.tinysns", plaintext, grpc.WithResolvers(masters),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithDefaultCallOptions(grpc.MaxRetryRPCBufferSize(2_000_000)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 5 * time.Second}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second}))))

	write(sns.Login, &pb.LoginRequest{User: "ann", Key: rand.Text()})
	write(sns.Login, &pb.LoginRequest{User: "bob", Key: rand.Text()})
	write(sns.Follow, &pb.FollowRequest{User: "bob", Target: "ann", Key: rand.Text()})
	post := &pb.CreatePostRequest{Author: "ann", Texts: []string{"hello from Go"}, Key: rand.Text()}
	position := write(sns.CreatePost, post).Position
	fmt.Println("posted at", position)

	// Each call continues after the last post, so none is missing or printed twice.
	for cursor := position - 1; ; time.Sleep(50 * time.Millisecond) {
		stream, err := sns.Timeline(context.Background(), &pb.TimelineRequest{User: "bob", AfterPosition: cursor})
		for err == nil {
			var message *pb.Posts
			message, err = stream.Recv()
			for _, post := range message.GetPosts() {
				fmt.Printf("%s: %s\n", post.Author, post.Text)
				cursor = post.Position
			}
		}
		if !isTemporary(err) {
			log.Fatal(err)
		}
	}
}
